// What the program reports about the end of a drill. Times are in seconds, and replica 0 means none.

export interface Replica {
  number: number;
  role: "follower" | "pre_candidate" | "candidate" | "leader" | "down";
  is_paused: boolean;
  is_voter: boolean;
  term: number;
  vote: number;
  commit: number;
  snapshot: number;
  log: { index: number; term: number; text: string }[];
  /** Until a follower campaigns, a candidate asks again, or a leader sends a heartbeat. */
  timer?: number;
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
}

export interface ClientRequest {
  client: string;
  text: string;
  at: number;
  reply: string;
  replier: number;
  was_logged: boolean;
  is_write: boolean;
  is_committed: boolean;
  /** How many logs have it. */
  logs: number;
}

/** Long lists are cut short, so the counts can be higher. */
export interface Frame {
  time: number;
  max_timer: number;
  replicas: Replica[];
  cuts: string;
  message_count: number;
  messages: Message[];
  request_count: number;
  requests: ClientRequest[];
  events: string[];
  violations: string[];
  text: string;
  previous_text: string;
  saved_text: string;
}

export interface Choice {
  replica: number;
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
