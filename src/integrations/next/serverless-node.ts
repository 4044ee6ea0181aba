/**
 * What `setup` gets as its node on a serverless host. A worker that has only the database serves
 * its jobs and workflows. Its functions and logins are those of a node without a network, storage
 * or peers, which a freeze cannot harm.
 */

import {
  consoleLogWith,
  createLiteEnv,
  createSystemRandom,
  unlessAborted,
} from '../../core/base/index.ts'
import {
  ConnectionLostError,
  NotConnectedError,
  RequestTimeoutError,
} from '../../core/client/errors.ts'
import type { Call } from '../../core/rpc/index.ts'
import type { SocketNetwork } from '../../core/transport/index.ts'
import { InvalidOptionError, RPC_CODES, RpcError } from '../../core/wire/index.ts'
import { HOOK_SLOT } from '../../jobs/client/hooks/hook-slot.ts'
import { LONG_POLLS, QUEUE_OPERATIONS } from '../../jobs/wire/index.ts'
import {
  createNode,
  type Node,
  type ScopeMethods,
  type SettingsInput,
} from '../../node/app/index.ts'
import {
  connectWorker,
  type DatabaseWorkerOptions,
  type PostgresWorker,
} from '../../node/worker/index.ts'
import { withoutFabric } from './fabric-members.ts'
import { SCOPE } from './node-keeper.ts'

/** What browsers call. The node checks the user's right to each job. */
const RELAYED = [
  'queue_job_cancel',
  'queue_job_output',
  'queue_job_status',
  'queue_job_submit',
  'queue_run_list',
] as const
const OF_WORKER: readonly PropertyKey[] = [
  'consume',
  'consumeBatch',
  'declareQueue',
  'erase',
  'events',
  'job',
  'jobs',
  'measure',
  'send',
  'submit',
  'workflow',
  'workflows',
  HOOK_SLOT,
]

/** It opens no port. `upgrades` tells the node that it is not simulated, and may serve requests. */
const NO_NETWORK: Pick<SocketNetwork, 'dial' | 'listen' | 'upgrades'> = {
  upgrades() {
    throw new InvalidOptionError('a serverless function accepts no WebSockets')
  },
  listen: async ({ protocol }) => ({
    protocol,
    url: `${protocol}://serverless.invalid:1`,
    port: 1,
    connections: 0,
    connectionsTotal: 0,
    reloadCertificates: async () => false,
    async close() {},
  }),
  dial: () => Promise.reject(new NotConnectedError('a serverless function has no peers')),
}

export async function createServerlessNode(
  { databaseUrl, ...given }: SettingsInput,
  {
    contract,
    deployment,
    encryption,
  }: Pick<DatabaseWorkerOptions, 'contract' | 'deployment' | 'encryption'>,
): Promise<{ readonly node: Node & ScopeMethods; readonly worker: PostgresWorker }> {
  if (!databaseUrl)
    throw new InvalidOptionError(
      'a serverless application keeps its work in PostgreSQL: set databaseUrl, usually from DATABASE_URL',
    )
  const { databaseConnectionsMax, ...others } = given
  const lite = createLiteEnv({ log: consoleLogWith() })
  // The node would report each freeze as a blocked event loop.
  const env = { ...lite, random: createSystemRandom(), timers: { ...lite.timers, wakeUpLateMs: 0 } }
  const alone = await createNode(
    { logLevel: 'WARNING', ...others, enableDefaultQueue: false, monitoringEnabled: false },
    { contract, encryption, env, network: NO_NETWORK },
  )
  const { clusterId, jobOutcomeSeconds, jobOutcomesMax, release } = alone.settings
  const worker = await connectWorker(
    {
      ...{
        clusterId,
        contract,
        databaseUrl,
        deployment,
        encryption,
        jobOutcomeSeconds,
        jobOutcomesMax: jobOutcomesMax ?? undefined,
        name: given.name ?? undefined,
        withholdErrorMessages: alone.settings.withholdErrorMessages ?? undefined,
      },
      databaseConnectionsMax: databaseConnectionsMax ?? undefined,
      alerting: given.alerting ?? undefined,
      detectDependencies: alone.settings.detectDependencies,
      release: release ?? undefined,
      storeEvidence: alone.settings.storeEvidence ?? undefined,
    },
    // The step itself keeps to its timeout.
    ({ signal, timeoutMs: _, ...target }, ...call) =>
      unlessAborted(alone.callWith(target, ...call), signal),
  )
  for (const fun of RELAYED) relay(alone, worker, fun)
  await alone.start()
  const node = new Proxy(alone.scope(SCOPE), {
    get(scope, key) {
      if (key === 'stop') return () => worker.close().then(() => alone.stop())
      if (key === 'anywhere') return { queues: worker.queues }
      if (!OF_WORKER.includes(key)) return Reflect.get(scope, key)
      const member: unknown = Reflect.get(worker, key)
      return typeof member === 'function' ? member.bind(worker) : member
    },
  })
  return { node: withoutFabric(node), worker }
}

function relay(node: Node, worker: PostgresWorker, fun: (typeof RELAYED)[number]): void {
  const { input: params } = QUEUE_OPERATIONS[fun]
  const run = async ({ signal }: Call, ...values: unknown[]): Promise<unknown> => {
    const kwargs = Object.fromEntries(Object.keys(params).map((name, at) => [name, values[at]]))
    try {
      return await worker.relay({ kwargs, signal }, fun)
    } catch (error) {
      // Like a node, it gives a user an empty list of a workflow that is not declared yet.
      if (fun === 'queue_run_list' && Object(error).errorCode === 'queue_not_found')
        return { runs: [], cursor: null }
      const isOutage = [ConnectionLostError, NotConnectedError, RequestTimeoutError].some(
        (kind) => error instanceof kind,
      )
      // A page then keeps following its run. It must not get the cause, which names the database.
      const passing = { code: RPC_CODES.overloaded, message: 'the database is unavailable' }
      throw isOutage && LONG_POLLS.includes(fun) ? new RpcError(passing) : error
    }
  }
  node.register(fun, run, { params, raw: true, withCall: true })
}
