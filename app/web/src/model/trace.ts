// The viewer's model of a trace: the records and the data derived from them.

import { ActorPaths } from "./actor_paths";
import { Arrows } from "./arrows";
import { Leaders, readPauses } from "./leaders";
import { Logs } from "./logs";
import { Operations } from "./operations";
import { outputOf } from "./output";
import { unpack, type Source } from "./pack";
import { Records } from "./records";
import { scriptFaults } from "./script_faults";
import { States } from "./states";
import { findFaults, pauseFault } from "./faults";

export class Trace extends Records {
  readonly leaders = new Leaders(this);
  readonly pauses = readPauses(this);
  readonly states = new States(this, this.leaders.periods, this.pauses);
  readonly logs = new Logs(this);
  readonly operations = new Operations(this);
  readonly clients = [...this.operations.clientRows.keys()].sort((a, b) => a.localeCompare(b, "en", { numeric: true }));
  readonly faults = [...findFaults(this), ...this.pauses.map(pauseFault), ...scriptFaults(this)].sort((a, b) => a.from - b.from);
  readonly arrows = new Arrows(this, this.faults, this.operations.foldedRows);
  readonly actorPaths = new ActorPaths(this);
  readonly output = outputOf(this);

  static async read(source: Source): Promise<Trace> {
    return new Trace(await unpack(source));
  }
}
