/** Measures the steps of workflows on Bun and on Deno beside Node.js, with the packed package. */
import type { SettingsInput } from '../src/index.ts'
import { createPostgresServer } from '../test/node/storage/postgres-server.ts'
import { packCheckout } from '../test/tooling/packed.ts'
import {
  installRuntime,
  QUIET,
  RUNTIME_NAMES,
  type Runtime,
} from '../test/tooling/runtimes/installed-runtimes.ts'
import type { BenchOptions } from './options.ts'
import { measurePairs } from './pairs.ts'
import { makeFolder, role } from './queue-systems.ts'
import { Report } from './report.ts'
import { startRole } from './role.ts'
import type { WorkflowLoad } from './workflow-load.ts'

const IN_FLIGHT = 64
const WARM_UP_SECONDS = 4
const NODE: Runtime = { program: process.execPath, args: [] }

export async function benchRuntimes({ runs, seconds }: BenchOptions): Promise<void> {
  const report = new Report('runtimes')
  using packed = new DisposableStack()
  const project = packed.adopt(packCheckout(), (one) => one.remove()).folder
  for (const [kind, open] of Object.entries({ sqlite: inSqlite, postgres: inPostgres })) {
    for (const name of RUNTIME_NAMES) {
      await using stack = new AsyncDisposableStack()
      async function start({ args, program }: Runtime): Promise<() => Promise<number>> {
        const input = { concurrency: IN_FLIGHT, project, storage: await open(stack) }
        const node = await startRole<WorkflowLoad>(
          role('runtime-node'),
          input,
          args,
          QUIET,
          program,
        )
        stack.defer(() => node.stop())
        await node.ask('throughput', { inFlight: IN_FLIGHT, seconds: WARM_UP_SECONDS })
        return () => node.ask('throughput', { inFlight: IN_FLIGHT, seconds })
      }
      report.pair(
        `${name}_vs_node_${kind}`,
        'steps/s',
        [`${name}_${kind}`, `node_beside_${name}_${kind}`],
        await measurePairs(runs, await start(installRuntime(name)), await start(NODE)),
        'about 1',
      )
    }
  }
  report.print()
}

async function inSqlite(stack: AsyncDisposableStack): Promise<SettingsInput> {
  const { folder, remove } = makeFolder()
  stack.defer(remove)
  return { persistenceConfig: { mode: 'sqlite', dataDir: folder } }
}

async function inPostgres(stack: AsyncDisposableStack): Promise<SettingsInput> {
  const server = await createPostgresServer({ fsync: true })
  stack.defer(() => server.dispose())
  await server.start()
  return { databaseUrl: server.url }
}
