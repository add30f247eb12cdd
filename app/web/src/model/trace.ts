// A trace as the page sees it: its records, and all that can be told from them.

import { Arrows } from "./arrows";
import { Logs } from "./logs";
import { Operations } from "./operations";
import { unpack, type Source } from "./pack";
import { Records } from "./records";
import { States } from "./states";
import { findStretches } from "./stretches";

export class Trace extends Records {
  readonly states = new States(this);
  readonly logs = new Logs(this);
  readonly operations = new Operations(this);
  readonly clients = [...this.operations.clientRows.keys()].sort((a, b) => a.localeCompare(b, "en", { numeric: true }));
  readonly arrows = new Arrows(this);
  readonly stretches = findStretches(this);

  static async read(source: Source): Promise<Trace> {
    return new Trace(await unpack(source));
  }
}
