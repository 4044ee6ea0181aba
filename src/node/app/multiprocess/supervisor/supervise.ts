/**
 * Runs an application as the processes of a machine, using `node:cluster`. Every server in the
 * application then shares its port without the application having to know. The supervisor accepts
 * each connection and passes it to the processes in round-robin order. It never reads from a
 * connection.
 *
 * If the kernel chose, most connections would go to a few processes. `SO_REUSEPORT` would spread
 * them, but it drops the connections that are waiting at a process when it stops.
 */
import cluster from 'node:cluster'
import { mkdtempSync, rmSync, utimes } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createRealEnv, realClock } from '../../../../core/base/index.ts'
import { IS_NODE, RUNTIME } from '../../../../core/platform/runtime.ts'
import { createLog } from '../../../../core/telemetry/index.ts'
import {
  createStreamSink,
  filesOf,
  PROCESS_VARIABLE,
  type ProcessAddresses,
  ProcessesError,
  SUPERVISOR_VARIABLE,
  type ToSupervisor,
} from '../../../host/index.ts'
import type { Spawned } from './child-process.ts'
import { rescueHandedConnections } from './handed-connections.ts'
import { createPortPlan } from './machine-ports.ts'
import { type ProcessEvents, Supervisor } from './supervisor.ts'

export interface SuperviseOptions {
  /** The file that each process runs. */
  readonly program: string
  readonly args: readonly string[]
  readonly count: number
  /** The working directory of the processes. A link in it is followed at each start. */
  readonly cwd?: string | undefined
  /** Called with the addresses of the first process once all processes are up. */
  onReady?(addresses: ProcessAddresses): void
}

/**
 * How often the directory is touched, because temp file cleaners remove anything that has not
 * changed for days.
 */
const TOUCH_MS = 3_600_000

/**
 * Resolves when the processes have exited after SIGTERM or SIGINT. A second signal kills them.
 * SIGHUP replaces them.
 * @throws {ProcessesError} If the processes cannot start.
 */
export async function supervise({
  args,
  count,
  cwd,
  onReady = ignore,
  program,
}: SuperviseOptions): Promise<void> {
  // The HTTP servers of Bun 1.5 accept connections by themselves, so a process that is leaving
  // resets them instead of handing them back. The `node:cluster` of Deno 2.9 stops passing on
  // connections for good if the supervisor sends a message at the same time.
  if (!IS_NODE)
    throw new ProcessesError(
      `mpreg run and --processes need Node.js, and this is ${RUNTIME}: start each process by itself, as a replica with its own port`,
    )
  const format = process.env.MPREG_LOG_FORMAT?.toLowerCase() === 'json' ? 'json' : 'text'
  const sink = createStreamSink(process.stderr)
  const log = createLog({ clock: realClock, level: 'INFO', debugScopes: [], sink, format }).root
  const env = createRealEnv({ log })
  const directory = makeDirectory()
  cluster.schedulingPolicy = cluster.SCHED_RR
  cluster.setupPrimary({ exec: program, args: [...args], ...(cwd && { cwd }) })
  const host = {
    directory,
    spawn,
    portsFor: createPortPlan(log, count),
    removeFiles(id: number) {
      for (const file of Object.values(filesOf(directory, id))) rmSync(file, { force: true })
    },
  }
  const supervisor = new Supervisor(env, host, count)
  let signals = 0
  const stop = (): void => {
    if (++signals === 1) void supervisor.stop()
    else supervisor.kill()
  }
  process.on('SIGINT', stop).on('SIGTERM', stop)
  process.on('SIGHUP', () => supervisor.reload())
  const stopTouching = env.timers.every(TOUCH_MS, () =>
    utimes(directory, new Date(), new Date(), ignore),
  )
  try {
    await supervisor.run(onReady)
    if (signals > 1) throw new ProcessesError('the processes were killed by a second signal')
  } finally {
    stopTouching()
    rmSync(directory, { recursive: true, force: true })
  }
}

function makeDirectory(): string {
  try {
    return mkdtempSync(join(tmpdir(), 'mpreg-'))
  } catch (cause) {
    throw new ProcessesError(
      `the processes need a temporary directory, and none can be created in ${tmpdir()}. Set TMPDIR to a writable directory`,
      { cause },
    )
  }
}

function spawn(number: number, events: ProcessEvents): Spawned {
  const worker = cluster.fork({ [PROCESS_VARIABLE]: number, [SUPERVISOR_VARIABLE]: process.pid })
  const { pid } = worker.process
  worker.on('message', (message: Partial<ToSupervisor> | null) => {
    if (typeof message?.mpreg === 'string') events.message(message as ToSupervisor)
  })
  worker.on('listening', events.listening)
  rescueHandedConnections(worker.process, () =>
    Object.values(cluster.workers ?? {}).some((other) => other !== worker && other?.isConnected()),
  )
  // Otherwise `node:cluster` keeps passing connections to a dead process until both of these events
  // have fired.
  for (const event of ['disconnect', 'exit']) worker.once(event, () => worker.disconnect())
  // `close` fires after `exit`, once the process's last messages have been read.
  worker.process.once('close', events.ended)
  worker.on('error', ({ message }: Error) => {
    // Only spawn errors matter. Other errors come from sending a message to a process that has just
    // exited.
    if (pid === undefined) events.message({ mpreg: 'failing', reason: message })
  })
  return {
    pid,
    send(message) {
      if (worker.isConnected()) worker.send(message, ignore)
    },
    kill: () => worker.process.kill('SIGKILL'),
  }
}

function ignore(): void {}
