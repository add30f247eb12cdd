// What the program reports about a drill. Times are in seconds, and replica 0 means none.

export interface Entry {
  index: number;
  term: number;
  text: string;
  /** For a configuration: how it differs from the one before it. */
  change?: string;
}

export interface Replica {
  number: number;
  role: "follower" | "pre_candidate" | "candidate" | "leader" | "down";
  is_paused: boolean;
  /** According to the leader, because a replica may never learn that it was removed. */
  membership: "voter" | "learner" | "none";
  term: number;
  vote: number;
  commit: number;
  snapshot: number;
  log: Entry[];
  /** What is left of its election timeout. */
  timer?: number;
  /** Only while it campaigns, unless `withWinningVotes` adds them. */
  votes?: { number: number; answer: "granted" | "refused" | "pending" }[];
  /** Only on a leader. */
  followers?: { number: number; next: number; match: number }[];
  values: string[];
  cut_to: number[];
}

export interface Message {
  number: number;
  from: number;
  to: number;
  /** The type, and then pairs of a field and a number. */
  text: string;
  is_blocked: boolean;
  /** The decision of which it is the result. */
  reason?: string;
  entries?: Entry[];
}

export interface ClientRequest {
  client: string;
  text: string;
  at: number;
  reply: string;
  replier: number;
  /** Whether the replica `at` has received it, and has neither answered nor crashed since. */
  is_pending: boolean;
  was_logged: boolean;
  /** Whether it could be committed even if no log has it, and its client does not send it again. */
  may_return: boolean;
  is_write: boolean;
  is_committed: boolean;
  /** How many logs have it. */
  logs: number;
}

/** The cluster at one moment. Long lists are cut short, so the counts can be higher. */
export interface Frame {
  time: number;
  max_timer: number;
  replicas: Replica[];
  /** How many of the keys that were written are missing from each replica's `values`. */
  unlisted_keys: number;
  cuts: string;
  message_count: number;
  messages: Message[];
  request_count: number;
  requests: ClientRequest[];
  /** How many events have happened so far. */
  event_count: number;
  violations: string[];
  /** Whether a statement ends at this moment. */
  is_end: boolean;
  /** Within a statement: another one that ends in exactly this state. Otherwise it is empty. */
  shortened_statement: string;
}

export interface Narration {
  time: number;
  text: string;
  /** It only follows from another event, which matters more. */
  is_routine?: boolean;
  /** Set on the first event that shows this difference from the paper. */
  difference?: "pre_vote" | "stickiness" | "check_quorum" | "commit_notice" | "vote_commit" | "members";
}

/** A drill's moments, with frames for some of them. */
export interface Film {
  text: string;
  previous_text: string;
  saved_text: string;
  /** For each moment, the line of its statement. The first moment precedes all statements, and has 0. */
  lines: number[];
  /** The moment of `frames[0]`. */
  first: number;
  frames: Frame[];
  /** The number of `events[0]`. */
  first_event: number;
  events: Narration[];
}

export interface Choice {
  replica: number;
  /** Whether the user has chosen that replica, and has not gone on with a lesson since. */
  is_deliberate: boolean;
  message: number;
}

/** What the drawn elements can do. */
export interface Actions {
  run(statement: string): void;
  choose(choice: Partial<Choice>): void;
}

export const typeOf = (message: Message) => message.text.split(" ")[0];
export const isRefusal = (message: Message) => / granted 0|_rejected/.test(message.text);

/** The statement that cuts an intact link, or heals one that is cut in either direction. */
export function toggleLink(a: Replica, b: Replica): string {
  return `${a.cut_to.includes(b.number) || b.cut_to.includes(a.number) ? "heal" : "cut"} ${a.number} from ${b.number}`;
}

/** Gives a replica that has just won an election its votes, which a leader no longer has.
 * @param before  the frame of the previous moment */
export function withWinningVotes(frame: Frame, before?: Frame): Frame {
  const hasArrived = (message: Message) => typeOf(message) === "vote_reply" && frame.messages.every((other) => other.number !== message.number);
  const replicas = frame.replicas.map((replica, i): Replica => {
    const candidate = before?.replicas[i];
    if (replica.role !== "leader" || candidate?.role !== "candidate" || candidate.term !== replica.term) return replica;
    const replies = before!.messages.filter((message) => message.to === replica.number && message.text.includes(` term ${replica.term} `) && hasArrived(message));
    const answerOf = (reply: Message) => (isRefusal(reply) ? "refused" : "granted");
    const answers = new Map(replies.map((reply) => [reply.from, answerOf(reply)] as const));
    return { ...replica, votes: candidate.votes?.map(({ number, answer }) => ({ number, answer: answers.get(number) ?? answer })) };
  });
  return { ...frame, replicas };
}

/** The leader of the highest term. */
export const leaderOf = ({ replicas }: Frame): Replica | undefined => replicas.filter((replica) => replica.role === "leader").sort((a, b) => b.term - a.term)[0];

/** Whether neither a message nor a timer is left, so that time alone changes nothing. */
export function isAtRest({ replicas, messages, message_count }: Frame): boolean {
  const hasTimer = (replica: Replica) => !replica.is_paused && (replica.role === "leader" || replica.timer !== undefined);
  return !replicas.some(hasTimer) && messages.filter((message) => message.is_blocked).length === message_count;
}

/** The replica to which Put and Get go: the chosen one or, if that is down, the leader or any other that runs. */
export function targetOf(frame: Frame, choice: Choice): number {
  return [frame.replicas[choice.replica - 1], leaderOf(frame), ...frame.replicas].find((replica) => replica && replica.role !== "down")?.number ?? choice.replica;
}

/** The statement that ends a replica's election timeout. Once no leader reaches a majority, real time would also end
 * the stickiness of the others, so `campaign` does that. Beside a working leader, they stick to it. */
export function timeOut(replica: Replica, frame: Frame): string {
  const leader = leaderOf(frame);
  const voters = frame.replicas.filter((other) => other.membership === "voter");
  const reached = leader && !leader.is_paused ? voters.filter((voter) => voter.role !== "down" && !leader.cut_to.includes(voter.number)) : [];
  return `${2 * reached.length > voters.length ? "timeout" : "campaign"} ${replica.number}`;
}
