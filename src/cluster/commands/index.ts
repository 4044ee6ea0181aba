/**
 * The commands system lets commands wait for more than each other's results, and report partial
 * results while they run. Start reading at running-commands.ts, then followed-request.ts. The
 * execution of such a request is in rpc/execution/followed-run.ts.
 */
export type { FollowedCallOptions, NodeCommands } from './node-commands.ts'
