/**
 * `npm run bench -- NAME [--runs N] [--seconds S]` runs one benchmark against comparable systems.
 * It prints a table, followed by JSON on the last line. bench/README.md explains what each
 * contender does and how to read the numbers.
 */

import { parseArgs } from 'node:util'
import { benchApplicationFaults, benchApplications } from './applications.ts'
import { benchBalancing } from './balancing.ts'
import { benchCache } from './cache.ts'
import { benchCacheCalls } from './cache-calls.ts'
import { benchCacheMemory } from './cache-memory.ts'
import { benchCacheWire } from './cache-wire.ts'
import { benchColdStart } from './cold-start.ts'
import { benchCoordination } from './coordination.ts'
import { benchDeployCheck } from './deploy-check.ts'
import { benchDrivers } from './drivers.ts'
import { benchEvents } from './events.ts'
import { benchFabric } from './fabric.ts'
import { benchFrames } from './frames.ts'
import { benchIdle } from './idle.ts'
import { benchLedger } from './ledger.ts'
import { benchMonitoring } from './monitoring.ts'
import type { BenchOptions } from './options.ts'
import { benchOrdinary, WORKFLOWS } from './ordinary.ts'
import { benchPostgres } from './postgres.ts'
import { benchProcesses } from './processes.ts'
import { benchProfiles } from './profiles.ts'
import { benchPubsub } from './pubsub.ts'
import { benchQueue } from './queue.ts'
import { benchQueueCalls } from './queue-calls.ts'
import { benchQueueWaiting } from './queue-waiting.ts'
import { benchRoutes } from './routes.ts'
import { benchRouting } from './routing.ts'
import { benchRpc } from './rpc.ts'
import { benchRuntimes } from './runtimes.ts'
import { benchStartup } from './startup.ts'
import { benchStreams } from './streams.ts'
import { benchTopics } from './topics.ts'
import { benchTracing } from './tracing.ts'
import { benchUsers } from './users.ts'
import { benchVersions } from './versions.ts'
import { benchWorkflows } from './workflows.ts'

interface Bench {
  readonly about: string
  readonly run: (options: BenchOptions) => Promise<void>
  /** The default for `--runs`, if the runs are too long for the usual number. */
  readonly runs?: number
  /** The default for `--seconds`, if the usual length is too short. */
  readonly seconds?: number
}

const benches: Readonly<Record<string, Bench>> = {
  rpc: {
    about: 'calls over WebSocket and TCP beside raw sockets, Moleculer and NATS',
    run: benchRpc,
  },
  balancing: {
    about: 'the share of calls that a slow or failing replica gets, beside Moleculer and NATS',
    run: benchBalancing,
  },
  frames: { about: 'reading WebSocket frames, beside the ws library alone', run: benchFrames },
  idle: { about: 'memory of 5,000 idle connections', run: benchIdle, runs: 6 },
  startup: {
    about: 'start of an installed package until its URL is printed, and its memory',
    run: benchStartup,
  },
  pubsub: { about: 'publications, beside a raw broadcaster and NATS', run: benchPubsub },
  users: {
    about: 'private messages to 10,000 users on two nodes, beside Socket.IO with Redis',
    run: benchUsers,
    runs: 7,
  },
  queue: {
    about: 'messages through queues, beside BullMQ, JetStream and bare SQLite',
    run: benchQueue,
  },
  postgres: {
    about: 'messages and jobs in PostgreSQL, beside graphile-worker, pg-boss, BullMQ and DBOS',
    run: benchPostgres,
    runs: 7,
  },
  workflows: {
    about: 'steps in PostgreSQL beside DBOS, 100,000 waiting runs, and long runs',
    run: benchWorkflows,
  },
  ordinary: {
    about:
      'a distant database, idle and at a few runs a second, beside DBOS and two queue libraries',
    run: benchOrdinary,
    runs: 12,
    seconds: 15,
  },
  events: {
    about: 'runs that events start beside workflows.start, and events among 100,000 open runs',
    run: benchEvents,
  },
  runtimes: {
    about: 'steps in SQLite and PostgreSQL on Bun and Deno, beside Node.js',
    run: benchRuntimes,
  },
  'cold-start': {
    about: 'from the import of mpreg/postgres to its first start and its first step, beside DBOS',
    run: benchColdStart,
  },
  'deploy-check': {
    about: 'the time and memory of mpreg workflow check, for 1,000 and 10,000 open runs',
    run: benchDeployCheck,
  },
  streams: {
    about: 'output in PostgreSQL beside DBOS, with slow readers, and in long streams',
    run: benchStreams,
    runs: 6,
  },
  cache: {
    about:
      'a full cache in process beside lru-cache: gets, puts, and what it finds on traces of reads',
    run: benchCache,
  },
  'queue-calls': {
    about: 'other calls at a node with a busy queue, durable or in memory',
    run: benchQueueCalls,
  },
  'queue-waiting': {
    about: 'start, memory and sending with 1,000,000 waiting messages',
    run: benchQueueWaiting,
  },
  'cache-memory': {
    about: 'growth of a process whose cache of 512 MB is filled tenfold',
    run: benchCacheMemory,
  },
  'cache-calls': {
    about: 'other calls at a node whose full cache gets ever new values',
    run: benchCacheCalls,
  },
  'cache-wire': { about: 'a cache over one WebSocket, beside Redis', run: benchCacheWire },
  coordination: {
    about: 'shared settings in a group of three, beside etcd',
    run: benchCoordination,
  },
  fabric: {
    about: 'calls over hops, a quiet node, discovery, what a hop does to 100 KB',
    run: benchFabric,
  },
  ledger: {
    about:
      'going on with a chain of 100,000 blocks, and checking signed blocks beside their signatures',
    run: benchLedger,
  },
  topics: {
    about: 'matching of topics against 10,000 wildcard subscriptions, and its memory',
    run: benchTopics,
  },
  routing: {
    about: 'path-vector routes: selecting, taking in announcements, signatures, memory',
    run: benchRouting,
  },
  monitoring: {
    about: 'calls to a node that is watched beside one that is not; /health under load',
    run: benchMonitoring,
  },
  processes: {
    about: 'two processes beside one, with a function that takes 1 ms of processor time',
    run: benchProcesses,
  },
  profiles: { about: 'calls while a profile is being taken', run: benchProfiles },
  drivers: { about: 'a query and a Redis command, measured and not', run: benchDrivers },
  tracing: { about: 'calls with none, 1 % and all of them traced', run: benchTracing },
  routes: {
    about: 'processor time per HTTP request, with and without the measuring of routes',
    run: benchRoutes,
  },
  applications: {
    about: "three public servers alone, with mpreg/register and with OpenTelemetry's agent",
    run: benchApplications,
    runs: 12,
  },
  faults: {
    about: 'the commands that lead to a broken hook, a dropped index and a lock in those servers',
    run: benchApplicationFaults,
  },
  versions: {
    about: 'processor time of a call and a publication beside the last release, or --beside DIR',
    run: benchVersions,
  },
}

const RUNS = 20
const SECONDS = 0.6

const usage = `usage: npm run bench -- NAME [--runs N] [--seconds S]

${Object.entries(benches)
  .map(([name, { about }]) => `  ${name.padEnd(15)}${about}`)
  .join('\n')}

  --runs N      runs of each contender, interleaved (${RUNS}, or fewer if they are long); an interval takes 6
  --seconds S   length of a run (${SECONDS}, but longer for ordinary)
  --workflows N workflows of each application, for ordinary (${WORKFLOWS})
  --minutes M   keeps one system under load for so long, for postgres
  --snapshot    holds a snapshot of the database during those minutes
  --monitoring-cost
                adds MPREG without monitoring, for rpc, queue, postgres and workflows
  --beside DIR  the other checkout, for versions, queue, postgres, fabric, routes, drivers and coordination
  --only NAME   only what has this in its name, for rpc, balancing, pubsub, queue, postgres, workflows, events, streams, cache, fabric, coordination, applications, faults and versions`

async function main(args: string[]): Promise<void> {
  const { positionals, values } = parseArgs({
    args,
    allowPositionals: true,
    options: {
      runs: { type: 'string' },
      seconds: { type: 'string' },
      minutes: { type: 'string' },
      workflows: { type: 'string' },
      snapshot: { type: 'boolean' },
      'monitoring-cost': { type: 'boolean' },
      beside: { type: 'string' },
      only: { type: 'string' },
      help: { type: 'boolean' },
    },
  })
  const [name = ''] = positionals
  const bench = Object.hasOwn(benches, name) ? benches[name] : undefined
  const runs = Number(values.runs ?? bench?.runs ?? RUNS)
  const seconds = Number(values.seconds ?? bench?.seconds ?? SECONDS)
  const workflows = Number(values.workflows ?? WORKFLOWS)
  const minutes = values.minutes === undefined ? undefined : Number(values.minutes)
  if (
    bench === undefined ||
    positionals.length !== 1 ||
    values.help ||
    !Number.isInteger(runs) ||
    runs < 1 ||
    !Number.isInteger(workflows) ||
    workflows < 1 ||
    !(seconds > 0) ||
    !((minutes ?? 1) > 0)
  ) {
    console.error(usage)
    process.exitCode = values.help ? 0 : 2
    return
  }
  const { beside, 'monitoring-cost': monitoringCost, only, snapshot } = values
  await bench.run({ runs, seconds, minutes, workflows, snapshot, beside, only, monitoringCost })
}

await main(process.argv.slice(2))
