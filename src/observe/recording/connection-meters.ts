/** Records the connections of applications, and reports when an application starts. */
import type { Clock } from '../../core/base/index.ts'
import type {
  AdmissionMeters,
  WorkOrigin,
  WorkSeries,
  WorkTable,
} from '../../core/telemetry/index.ts'
import {
  type CloseInfo,
  type Connection,
  dialingProgram,
  nodeIn,
} from '../../core/transport/index.ts'
import { errorLine } from '../../core/wire/index.ts'

/** A process that connects within this time of its start counts as having just started. */
const STARTING_SECONDS = 60
/** An application with many processes, or one that is run often, is reported once in this time. */
const REPORTED_EVERY_MS = 60_000
const PROGRAMS_MAX = 1_000
/** The command line starts for each command, which changes nothing. */
const COMMAND_LINE = 'mpreg'
/** The close codes for an orderly close, for going away, and for a close that gave no code. */
const ORDERLY_CODES: ReadonlySet<number> = new Set([1000, 1001, 1005])
const NO_LABELS = {}
/** A process that connects within this time after its connection closed has reconnected. */
const RECONNECT_MS = 60_000
const CLOSED_MAX = 2_000

type DialingProgram = NonNullable<ReturnType<typeof dialingProgram>>

interface KnownProgram {
  /** The releases that have connected. During a rolling deploy, two of them take turns. */
  readonly releases: Set<string | undefined>
  pid: number
  reportedMs: number
}

export class ConnectionMeters {
  readonly #clock: Clock
  readonly #work: WorkTable
  readonly #admissions: AdmissionMeters
  readonly #series: WorkSeries
  readonly #reconnections: WorkSeries
  /** When the latest connection of each process closed, in monotonic milliseconds. */
  readonly #closedMs = new Map<string, number>()
  readonly #programs = new Map<string, KnownProgram>()

  constructor(clock: Clock, work: WorkTable, admissions: AdmissionMeters) {
    this.#admissions = admissions
    this.#clock = clock
    this.#work = work
    this.#series = work.series('connection')
    this.#reconnections = work.series('connection', { operation: 'reconnect' })
  }

  /** Returns the origin of the work that arrives on a connection. */
  originOf(connection: Connection): WorkOrigin {
    const { release } = dialingProgram(connection.headers) ?? {}
    return this.#work.origins.of({ program: programOf(connection), release })
  }

  accepted(connection: Connection): void {
    if (isOfNode(connection)) return
    this.#series.meter(programOf(connection), NO_LABELS).count()
    this.#admissions.admitted('connections', programOf(connection))
    const dialing = dialingProgram(connection.headers)
    if (dialing === undefined || dialing.program === COMMAND_LINE) return
    this.#noteStart(dialing)
    const closedMs = this.#closedMs.get(processOf(dialing)) ?? Number.NEGATIVE_INFINITY
    this.#closedMs.delete(processOf(dialing))
    if (this.#clock.monotonic() - closedMs < RECONNECT_MS)
      this.#reconnections.meter(dialing.program, NO_LABELS).count()
  }

  closed(connection: Connection, { code, error, reason }: CloseInfo): void {
    if (isOfNode(connection)) return
    if (this.#closedMs.size >= CLOSED_MAX) this.#closedMs.clear()
    // A browser names no process, and connects again with each page that its user opens.
    const dialing = dialingProgram(connection.headers)
    if (dialing !== undefined) this.#closedMs.set(processOf(dialing), this.#clock.monotonic())
    if (error === undefined && ORDERLY_CODES.has(code)) return
    const text =
      error === undefined ? `closed with code ${code} ${reason}`.trim() : errorLine(error)
    this.#series.meter(programOf(connection), NO_LABELS).failedLater(text)
  }

  refused(headers: Connection['headers'], address: string, reason: string, text: string): void {
    if (nodeIn(headers) !== undefined) return
    const program = dialingProgram(headers)?.program ?? address
    this.#series.meter(program, NO_LABELS).lost('refused', 1, text)
    this.#admissions.refused('connections', program, reason, text)
  }

  #noteStart(dialing: DialingProgram): void {
    const { host, pid, program, release, uptimeSeconds = Number.POSITIVE_INFINITY } = dialing
    const nowMs = this.#clock.monotonic()
    const known = this.#programs.get(program) ?? this.#addProgram(program)
    const hasStarted = uptimeSeconds < STARTING_SECONDS && pid !== known.pid
    // After a restart of this node, every release is unknown here, but only few are new.
    const isNewRelease =
      release !== undefined &&
      !known.releases.has(release) &&
      (hasStarted || known.releases.size > 0)
    if (known.releases.size > 2) known.releases.clear()
    known.releases.add(release)
    known.pid = pid
    if (!isNewRelease && !(hasStarted && nowMs - known.reportedMs >= REPORTED_EVERY_MS)) return
    known.reportedMs = nowMs
    this.#work.changed({
      kind: isNewRelease ? 'release' : 'start',
      summary: `${program}${release === undefined ? '' : ` ${release}`} started on ${host}`,
      labels: { program, ...(release !== undefined && { release }) },
    })
  }

  #addProgram(program: string): KnownProgram {
    if (this.#programs.size >= PROGRAMS_MAX) this.#programs.clear()
    const known = { releases: new Set<string>(), pid: -1, reportedMs: Number.NEGATIVE_INFINITY }
    this.#programs.set(program, known)
    return known
  }
}

/**
 * Names the application behind a connection: as it calls itself, else by its credential, else by
 * its host. The port is left out, because it changes with each connection.
 */
function programOf({ headers, identity, remote }: Connection): string {
  return dialingProgram(headers)?.program ?? identity.name ?? remote.replace(/:\d+$/, '')
}

function processOf({ host, pid, program }: DialingProgram): string {
  return JSON.stringify([program, host, pid])
}

function isOfNode({ headers, identity }: Connection): boolean {
  return identity.role === 'node' || nodeIn(headers) !== undefined
}
