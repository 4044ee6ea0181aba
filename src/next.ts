/**
 * Runs a node inside a Next.js server. See docs/build/nextjs.md.
 *
 * ```ts
 * // lib/mpreg.ts
 * export const mpreg = createNextNode({ databaseUrl, contract, authenticate, setup })
 * // app/mpreg/[...path]/route.ts
 * export const { GET, POST } = mpreg.handlers
 * ```
 */
import './core/platform/node-version.ts'

export {
  createNextNode,
  isNextDev,
  type NextNode,
  type NextNodeOptions,
  NodeUnavailableError,
  type ServerlessOptions,
  startThroughRoute,
} from './integrations/next/index.ts'
