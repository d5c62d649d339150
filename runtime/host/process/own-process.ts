/** Whether this process is nemcon's own, or an application's that runs nodes. There nothing global may be changed. */

let isOwn = false;
let isChildOfEmbed = false;

/** To be called by the command `nemcon`, before it starts a node. */
export function claimProcess({ isEmbedded = false } = {}): void {
  isOwn = true;
  isChildOfEmbed = isEmbedded;
}

/** Whether an application that blocks its thread also stops this process's nodes, or their coordinator. */
export function dependsOnApplicationThread(): boolean {
  return !isOwn || isChildOfEmbed;
}

export function isOwnProcess(): boolean {
  return isOwn;
}
