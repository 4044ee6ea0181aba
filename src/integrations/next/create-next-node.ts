import {
  defaultsRule,
  optionRules as is,
  type OptionRules,
  optionProblem,
  substituteFor,
} from '../../core/base/index.ts'
import { contractRule } from '../../core/client/check-options.ts'
import type { Contract } from '../../core/client/contract/contract.ts'
import { InvalidOptionError } from '../../core/wire/index.ts'
import type { Node, TypedNode } from '../../node/app/index.ts'
import type { KeptOptions } from './kept-options.ts'
import type { NextNode, NextNodeOptions } from './next-node-api.ts'
import { isStartRequest, keeperWith } from './process-keeper.ts'
import { checkServerless, serverlessKeeper } from './serverless-keeper.ts'
import { isNextDev } from './surroundings.ts'

const OPTIONS: OptionRules<KeptOptions> = {
  databaseUrl: { holds: (value) => typeof value === 'string', wanted: 'a PostgreSQL URL' },
  contract: contractRule,
  encryption: is.anything,
  settings: is.object,
  separateWorkers: is.flag,
  serverless: is.object,
  setup: is.callback,
  authenticate: is.callback,
  jwt: is.object,
  canFollow: is.callback,
  userLimits: is.object,
  path: is.text,
}
/** The node checks its other settings when it starts, which `next build` does not show. */
const SETTINGS = { defaults: defaultsRule }

/** The node takes its types from the contract, and validates against it. */
export function createNextNode<A extends Contract>(
  options: NextNodeOptions<TypedNode<A>> & { readonly contract: A },
): NextNode<TypedNode<A>>
/**
 * Describes the one node of a Next.js server. Call it at the top level of one module. It starts
 * nothing, so `next build` can load that module.
 * @throws {InvalidOptionError} If an option is invalid.
 */
export function createNextNode(options?: NextNodeOptions<Node>): NextNode<Node>
export function createNextNode(given: object = {}): unknown {
  const options = given as KeptOptions
  const problem =
    optionProblem('createNextNode', options, OPTIONS) ??
    optionProblem('settings', { defaults: options.settings?.defaults }, SETTINGS)
  if (problem !== undefined) throw new InvalidOptionError(problem)
  const { contract, encryption, serverless, setup } = options
  if (serverless !== undefined) checkServerless(serverless)
  const asWorker = (node: never) => setup?.(node, { isWorker: true })
  const substitute = substituteFor({ contract, encryption, setup: asWorker })
  if (substitute !== undefined) return substitute
  const keeper = keeperWith(options)
  const current = () =>
    serverless === undefined || isNextDev() || keeper.isWorker
      ? keeper
      : serverlessKeeper({ ...options, serverless })
  const handle = async (request: Request): Promise<Response> =>
    isStartRequest(request) ? new Response(null, { status: 204 }) : current().handle(request)
  return {
    start: () => current().start(),
    node: () => current().node(),
    handlers: { GET: handle, POST: handle },
    runWorker: () => keeper.runWorker(),
  } satisfies NextNode
}
