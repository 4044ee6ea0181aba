/**
 * What nodes report of themselves with their beats: this one writes its own report, and reads those
 * of all others, however far they are.
 *
 * A beat is due every quarter of the catalog's lifetime, half a minute. In a small fabric, where
 * they cost little, this node gives more of them, and it gives one at once when its problems
 * change. Beats wait for other frames, so neighbours get that one by itself. All nodes do so, hence
 * the pauses grow with the fabric: its beats stay below a hundred a second.
 */
import type { Cancel, Env } from '../../base/index.ts'
import { SEVERITIES, type Suspicion } from '../../telemetry/index.ts'
import {
  packVitals,
  REPORTED_PROBLEMS_MAX,
  type ReportedProblem,
  reportedProblem,
  reportedProblems,
  reportedVitals,
  type SelfReport,
  type Vitals,
} from '../../wire/index.ts'
import type { Fabric } from '../wiring/fabric.ts'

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
  /** What is wrong by the facts of this node, as of the last few seconds. */
  suspicions(): readonly Suspicion[]
}

const LOOK_MS = 1_000
/** Neighbours that hear of changed problems at once; the others have it with the next beats. */
const TOLD_MAX = 20

/**
 * Longest time between two reports, ms.
 * @internal
 */
export function reportIntervalMs(nodes: number): number {
  return 5_000 + 100 * nodes
}

/**
 * Shortest time between two reports of changed problems, ms.
 * @internal
 */
export function reportPauseMs(nodes: number): number {
  return 3_000 + 10 * nodes
}

/** Reports from now on. Returns a function that ends it. */
export function startSelfReports({
  env,
  fabric,
  nodeId,
  suspicions,
  vitals,
}: SelfReportDeps): Cancel {
  const { announcer, peers, sync } = fabric
  const { clock, timers } = env
  let examined: readonly Suspicion[] | undefined
  let problems: readonly ReportedProblem[] = []
  let reported = '[]'
  let isNews = false
  let reportedMs = clock.monotonic()

  function report(): SelfReport {
    look()
    const text = JSON.stringify(problems)
    isNews ||= text !== reported
    reported = text
    reportedMs = clock.monotonic()
    const packed = packVitals(vitals())
    return problems.length === 0 ? packed : [packed, ...problems]
  }

  function look(): void {
    const found = suspicions()
    if (found === examined) return
    examined = found
    problems = problemsOf(found, nodeId, problems, clock.wall())
  }

  announcer.reportWith(report)
  const cancel = timers.every(LOOK_MS, () => {
    look()
    const nodes = peers.views.targetHint()
    const waitedMs = clock.monotonic() - reportedMs
    const isDue =
      waitedMs >= reportIntervalMs(nodes) ||
      (waitedMs >= reportPauseMs(nodes) && JSON.stringify(problems) !== reported)
    if (isDue) announcer.beat()
    if (!isNews) return
    isNews = false
    sync.sendHeartbeat(peers.sender.connectedWith('sync/1').slice(0, TOLD_MAX))
  })
  return () => {
    cancel()
    announcer.reportWith(() => undefined)
  }
}

/** The worst of them, each since it was first reported. */
function problemsOf(
  found: readonly Suspicion[],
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
  /** Unix seconds by the clock of this node. */
  readonly observedAt?: number
}

/**
 * Reads the vitals of other nodes, each report once: while nothing changes, the answer is the same
 * object.
 * @param about what else is known of a node, the same object while that does not change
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
 * Nodes that report problems: a few with each fault before further ones with the same, and the
 * worst of them first.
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
