/**
 * The self-reports that nodes attach to their heartbeats. This node writes its own report and reads
 * those of all other nodes, however distant.
 *
 * A heartbeat is due every quarter of the catalog TTL, which is half a minute. In a small fabric,
 * where heartbeats are cheap, this node sends them more often. It also sends one promptly when its
 * problems change. Heartbeats normally wait to travel with other frames, so that one is sent to
 * neighbours separately. Because every node does this, the intervals grow with the fabric, which
 * keeps its total below a hundred heartbeats per second.
 */
import type { Cancel, Env } from '../../../core/base/index.ts'
import type { Finding } from '../../../core/telemetry/index.ts'
import {
  packVitals,
  REPORTED_PROBLEMS_MAX,
  type ReportedProblem,
  reportedProblem,
  reportedProblems,
  reportedVitals,
  SEVERITIES,
  type SelfReport,
  type Vitals,
} from '../../../core/wire/index.ts'
import type { Fabric } from './fabric.ts'

export interface SelfReportDeps {
  readonly env: Pick<Env, 'clock' | 'timers'>
  readonly nodeId: string
  readonly fabric: {
    readonly announcer: Pick<Fabric['announcer'], 'beat' | 'reportWith'>
    readonly peers: {
      readonly sender: Pick<Fabric['peers']['sender'], 'connectedWith'>
      readonly views: Pick<Fabric['peers']['views'], 'targetHint'>
    }
    readonly sync: Pick<Fabric['sync'], 'sendHeartbeat'>
  }
  vitals(): Vitals
  /** Returns the problems found in this node's own facts. The result may be a few seconds old. */
  findings(): readonly Finding[]
  /** Calls the observer whenever there may be new findings. */
  onExamined(observer: () => void): Cancel
}

const LOOK_MS = 1_000
/**
 * How many neighbours are told about changed problems immediately. The others learn of them with
 * the next heartbeats.
 */
const TOLD_MAX = 20

/**
 * The longest interval between two reports.
 * @internal
 */
export function reportIntervalMs(nodes: number): number {
  return 5_000 + 100 * nodes
}

/**
 * The shortest interval between two reports of changed problems.
 * @internal
 */
export function reportPauseMs(nodes: number): number {
  return 3_000 + 10 * nodes
}

/** Starts reporting, and returns a function that stops it. */
export function startSelfReports({
  env,
  fabric,
  nodeId,
  findings,
  onExamined,
  vitals,
}: SelfReportDeps): Cancel {
  const { announcer, peers, sync } = fabric
  const { clock, timers } = env
  let examined: readonly Finding[] | undefined
  let problems: readonly ReportedProblem[] = []
  let reported = '[]'
  let isNews = false
  let reportedMs = clock.monotonic()
  let newsMs = reportedMs

  function report(): SelfReport {
    look()
    const text = JSON.stringify(problems)
    reportedMs = clock.monotonic()
    if (text !== reported) [isNews, newsMs] = [true, reportedMs]
    reported = text
    const packed = packVitals(vitals())
    return problems.length === 0 ? packed : [packed, ...problems]
  }

  function look(): void {
    const found = findings()
    if (found === examined) return
    examined = found
    problems = problemsOf(found, nodeId, problems, clock.wall())
  }

  function sendIfDue(): void {
    look()
    const nodes = peers.views.targetHint()
    const nowMs = clock.monotonic()
    const isDue =
      nowMs - reportedMs >= reportIntervalMs(nodes) ||
      (nowMs - newsMs >= reportPauseMs(nodes) && JSON.stringify(problems) !== reported)
    if (isDue) announcer.beat()
    if (!isNews) return
    isNews = false
    sync.sendHeartbeat(peers.sender.connectedWith('sync/1').slice(0, TOLD_MAX))
  }

  announcer.reportWith(report)
  const stops = [timers.every(LOOK_MS, sendIfDue), onExamined(sendIfDue)]
  return () => {
    for (const stop of stops) stop()
    announcer.reportWith(() => undefined)
  }
}

/** Returns the most severe problems. Each keeps the start time with which it was first reported. */
function problemsOf(
  found: readonly Finding[],
  nodeId: string,
  before: readonly ReportedProblem[],
  now: number,
): ReportedProblem[] {
  return found
    .toSorted((a, b) => SEVERITIES.indexOf(a.severity) - SEVERITIES.indexOf(b.severity))
    .slice(0, REPORTED_PROBLEMS_MAX)
    .map(({ code, severity, since, subject }) => {
      const problem = reportedProblem(
        severity,
        code,
        subject === nodeId ? '' : subject,
        since ?? now,
      )
      const known = before.find((one) => one[1] === problem[1] && one[2] === problem[2])
      return known?.[0] === severity
        ? known
        : [severity, code, problem[2], known?.[3] ?? problem[3]]
    })
}

export interface HeardVitals {
  readonly vitals?: Vitals
  /** When the vitals were received, in Unix seconds on this node's clock. */
  readonly observedAt?: number
}

/**
 * Creates a reader for the vitals of other nodes. Each report is decoded once, and the reader
 * returns the same object as long as nothing changes.
 * @param about Returns what else is known about a node. It must return the same object as long as
 *   that information does not change.
 */
export function createReportReader<T extends object>(
  clock: Env['clock'],
  catalog: Pick<Fabric['catalog'], 'reportOf'>,
  about: (nodeId: string) => T | undefined,
): (nodeId: string) => (T & HeardVitals) | undefined {
  const read = new Map<
    string,
    {
      readonly about: T | undefined
      readonly reportedAtMs: number
      readonly answer: T & HeardVitals
    }
  >()

  return (nodeId) => {
    const other = about(nodeId)
    const heard = catalog.reportOf(nodeId)
    if (heard === undefined) {
      read.delete(nodeId)
      return other
    }
    const { epoch, report, reportedAtMs } = heard
    const known = read.get(nodeId)
    if (known?.reportedAtMs === reportedAtMs && known.about === other) return known.answer
    const vitals = { ...reportedVitals(report), started_at: Math.round(epoch / 1000) }
    const answer = {
      ...(other as T),
      vitals,
      observedAt: clock.wall() - (clock.monotonic() - reportedAtMs) / 1000,
    }
    read.set(nodeId, { about: other, reportedAtMs, answer })
    return answer
  }
}

/**
 * Returns the nodes that report problems. A few nodes for each kind of problem come before further
 * nodes with the same problem. Within each such round, the most severe come first.
 */
export function troubledNodes(catalog: Pick<Fabric['catalog'], 'nodes' | 'reportOf'>): string[] {
  const alike = new Map<string, number>()
  const found: { readonly id: string; readonly turn: number; readonly severity: number }[] = []
  for (const { node_id: id } of catalog.nodes()) {
    const report = catalog.reportOf(id)?.report
    const [worst] = report === undefined ? [] : reportedProblems(report)
    if (worst === undefined) continue
    const [severity, code] = worst
    const before = alike.get(code) ?? 0
    alike.set(code, before + 1)
    found.push({ id, turn: Math.floor(before / FEW), severity: SEVERITIES.indexOf(severity) })
  }
  return found.sort((a, b) => a.turn - b.turn || a.severity - b.severity).map(({ id }) => id)
}

const FEW = 4
