/** Whether this process is nemcon's own, or an application's that runs nodes. There nothing global may be changed. */

let isOwn = false;

/** To be called by the command `nemcon`, before it starts a node. */
export function claimProcess(): void {
  isOwn = true;
}

export function isOwnProcess(): boolean {
  return isOwn;
}
