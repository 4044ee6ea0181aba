/**
 * The next module ties a node to the life of a Next.js server. It imports nothing from Next.js.
 * Only the entry point `mpreg/next` loads it. Start reading at next-node-api.ts, then
 * node-keeper.ts.
 */
export { createNextNode } from './create-next-node.ts'
export { NodeUnavailableError } from './errors.ts'
export type { NextNode, NextNodeOptions, ServerlessOptions } from './next-node-api.ts'
export { startThroughRoute } from './process-keeper.ts'
export { isNextDev } from './surroundings.ts'
