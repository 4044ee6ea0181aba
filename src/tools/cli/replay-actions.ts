/** What `mpreg workflow export`, `replay` and `check` do. replay-commands.ts declares them. */

import { printableJson } from '../../core/base/index.ts'
import { didYouMean } from '../../core/telemetry/index.ts'
import {
  encodeJson,
  RPC_CODES,
  RpcError,
  thrownClassOf,
  workflowOfQueue,
} from '../../core/wire/index.ts'
import type { EncryptionOptions } from '../../jobs/encryption/index.ts'
import {
  checkDeploy,
  exportRun,
  exportText,
  type RunSource,
  readExport,
  replayReport,
} from '../../jobs/replay/index.ts'
import { loadApplication, runBesideApplication } from './application-code.ts'
import { type ConnectionFlags, withClient } from './client.ts'
import { meantDatabase } from './options/database-target.ts'
import { defaultTarget } from './options/default-nodes.ts'
import { givenKeys } from './options/given-keys.ts'
import { isJsonMode } from './output/json-mode.ts'
import { indentJson } from './output/json-output.ts'
import { CommandFailure, EXIT_FAILURE, EXIT_OK, verboseWanted } from './output/outcome.ts'
import { checkText, replayText } from './replay-text.ts'

/** A pipeline must be able to tell code that does not fit from a check that could not be made. */
const EXIT_UNCHECKED = 3

export interface CheckFlags extends ConnectionFlags {
  readonly workflow?: readonly string[]
  readonly finished: number
}

export function exportCommand(name: string, id: string, flags: ConnectionFlags): Promise<void> {
  return withRuns(flags, async (source) => {
    const run = await exportRun(source, name, id)
    if (run === undefined) throw new CommandFailure(`Workflow ${name} has no run ${id}.`)
    process.stdout.write(printableJson(exportText(run)))
  })
}

export function replayCommand(
  exported: string,
  file: string,
  flags: ConnectionFlags,
): Promise<never> {
  const options = { failureCode: EXIT_UNCHECKED, verbose: verboseWanted(flags) }
  return runBesideApplication(options, async () => {
    const run = await readExport(exported)
    const report = await replayReport(run, await loadApplication(file))
    const exitCode = report.differences.length === 0 ? EXIT_OK : EXIT_FAILURE
    return [isJsonMode() ? jsonText(report) : replayText(report), exitCode]
  })
}

export function checkCommand(file: string, flags: CheckFlags): Promise<never> {
  const options = { failureCode: EXIT_UNCHECKED, verbose: verboseWanted(flags) }
  return runBesideApplication(options, async () => {
    let outcome: readonly [string, number] = ['', EXIT_UNCHECKED]
    let loading: ReturnType<typeof loadApplication> | undefined
    const load = () => (loading ??= loadApplication(file))
    const keys = async () => (await load()).encryption
    // A connection to a node must exist before the application is loaded.
    await withRuns({ ...flags, keys }, async (source, queueNames) => {
      const code = await load()
      const { finished, workflow: workflows = code.names } = flags
      const unknown = workflows.find((name) => !code.names.includes(name))
      if (unknown !== undefined)
        throw new CommandFailure(
          `${file} does not define the workflow '${unknown}'${didYouMean(unknown, code.names) || '.'}`,
        )
      const queues = flags.workflow === undefined ? await queueNames() : []
      const deployed = queues.flatMap((queue) => workflowOfQueue(queue) ?? [])
      const check = await checkDeploy(source, code, { workflows, deployed, finished })
      if (check.isSafe && !check.workflows.some(({ isDeployed }) => isDeployed))
        throw new CommandFailure([
          `No worker has defined any of the workflows [${workflows.join(', ')}] there, so nothing was checked.`,
          'Check that this is the right database or node. The first deploy of a workflow needs no check.',
        ])
      const text = isJsonMode() ? jsonText(check) : checkText(check, file)
      outcome = [text, check.isSafe ? EXIT_OK : EXIT_FAILURE]
    })
    return outcome
  })
}

/** Reads runs from the database if there is one, so that no node has to be reachable. */
async function withRuns(
  {
    keys,
    ...flags
  }: ConnectionFlags & { readonly keys?: () => Promise<EncryptionOptions | undefined> },
  use: (source: RunSource, queueNames: () => Promise<string[]>) => Promise<void>,
): Promise<void> {
  const target = flags.url === undefined ? defaultTarget() : meantDatabase(flags.url)
  if (target === undefined || 'urls' in target)
    return withClient({ ...flags, ...(target && { url: target.urls }) }, (client) =>
      use(client, () => queuesAt(client)).catch(explainMissingQueues),
    )
  const { connectToDatabase } = await import('../../jobs/database-client/index.ts')
  const client = await connectToDatabase({
    databaseUrl: target.url,
    clusterId: target.cluster,
    encryption: (await keys?.()) ?? (await givenKeys()),
  })
  try {
    await use(client, () => client.queueNames())
  } catch (cause) {
    if (cause instanceof CommandFailure || !(cause instanceof Error)) throw cause
    const advice =
      thrownClassOf(cause) === 'EncryptionError'
        ? '. Set MPREG_ENCRYPTION_KEYS, or pass --url to read them through a node that has the key.'
        : ''
    throw new CommandFailure(
      `The runs cannot be read through ${target.source}: ${cause.message.replace('as clusterId', 'in MPREG_CLUSTER_ID')}${advice}`,
      { cause },
    )
  } finally {
    await client.close()
  }
}

/** A token need not have the right to list queues. */
async function queuesAt(node: RunSource): Promise<string[]> {
  const listed = await node.callWith({ kwargs: {} }, 'queue_list').catch((error: unknown) => {
    if (error instanceof RpcError && error.rpcCode === RPC_CODES.forbidden) return []
    throw error
  })
  return [
    ...new Set((listed as { readonly queue_name: string }[]).map(({ queue_name }) => queue_name)),
  ]
}

function explainMissingQueues(cause: unknown): never {
  if (!(cause instanceof RpcError && cause.rpcCode === RPC_CODES.commandNotFound)) throw cause
  throw new CommandFailure(
    'This node cannot export runs, because it has no queues. Name another node with --url.',
    { cause },
  )
}

function jsonText(value: unknown): string {
  return `${indentJson(encodeJson(value))}\n`
}
