# Sidekiq with its default settings. See test_job_queues.py. With the argument `scheduled`, the producer uses `perform_in`.
require "sidekiq"
require "sidekiq/fetch"
require "sidekiq/scheduled"

ENV["REDIS_URL"] = "redis://127.0.0.1:#{ENV.fetch("REDIS_PORT")}/#{ENV.fetch("REDIS_DATABASE")}"
sentinels = ENV.fetch("SENTINEL_PORTS").split.map { |port| { host: "127.0.0.1", port: port.to_i } }
unless sentinels.empty?
  options = { url: "redis://mymaster/#{ENV.fetch("REDIS_DATABASE")}", sentinels: sentinels, role: :master }
  Sidekiq.configure_client { |config| config.redis = options }
  Sidekiq.configure_server { |config| config.redis = options }
end
EVENTS = File.open(ENV.fetch("EVENTS"), "a")

def report(event, text)
  EVENTS.syswrite("#{event} #{text[/job-\d+/]} #{Time.now.to_f} #{Process.pid}\n")
end

class ReportingJob
  include Sidekiq::Worker

  def perform(id)
    report("ran", id)
  end
end

Sidekiq::BasicFetch.prepend(Module.new do
  def retrieve_work
    super.tap { |work| report("received", work.job) if work }
  end
end)
Sidekiq::Scheduled::Enq.prepend(Module.new do
  def zpopbyscore(...)
    super.tap { |job| report("received", job) if job }
  end
end)
Sidekiq.configure_server { |config| config.logger.level = Logger::WARN }

if $PROGRAM_NAME == __FILE__
  outcomes = $stdout.dup.tap { |copy| copy.sync = true }
  $stdout.reopen($stderr) # Sidekiq logs there
  $stdin.each_line(chomp: true) do |id|
    ARGV.include?("scheduled") ? ReportingJob.perform_in(1, id) : ReportingJob.perform_async(id)
    outcomes.puts "acknowledged"
  rescue => error
    warn "#{id}: #{error.inspect}"
    outcomes.puts "unknown"
  end
end
