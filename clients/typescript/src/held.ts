/** The locks and snapshots that a client releases when it is closed. */
export class Held extends Set<{ cleanUp(): Promise<void> }> {
  isClosed = false;

  async close() {
    this.isClosed = true;
    await Promise.all([...this].map((held) => held.cleanUp()));
  }
}
