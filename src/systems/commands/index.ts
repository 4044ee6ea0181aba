/**
 * commands: commands that wait for more than each other, and partial results while they run. Start
 * at running-commands.ts, then followed-request.ts. How such a request runs is in
 * rpc/execution/followed-run.ts.
 */
export type { FollowedCallOptions, NodeCommands } from './node-commands.ts'
