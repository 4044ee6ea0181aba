/** Feeds rows to the detectors, interval by interval, and reads the problems that they make. */

import { bucketOf, type Finding } from '../../src/core/telemetry/index.ts'
import type {
  WorkCell,
  WorkChange,
  WorkKind,
  WorkLabels,
  WorkRow,
} from '../../src/core/wire/index.ts'
import {
  type FabricNames,
  findingsAbout,
} from '../../src/observe/diagnosis/causes/degradation-findings.ts'
import { rootCauses } from '../../src/observe/diagnosis/causes/root-causes.ts'
import type { Degradation } from '../../src/observe/diagnosis/detectors/degradation.ts'
import { type JudgedInterval, WorkJudge } from '../../src/observe/diagnosis/detectors/work-judge.ts'

export const NAMES = {
  clusterId: 'shop',
  nodeId: 'ws://api-1',
  databaseServers: ['db:5432'],
  nodeIdOf: (name: string) => `ws://${name}`,
  subscribedPatterns: () => ['orders.created'],
}

export function timed(count: number, ms: number): WorkCell {
  return { count, total: { sum_ms: count * ms, buckets: [[bucketOf(ms), count]] } }
}

export function row(
  kind: WorkKind,
  name: string,
  cell: WorkCell,
  labels: WorkLabels = {},
): WorkRow {
  return { kind, name, labels, cell }
}

export function quote(cell: WorkCell, labels: WorkLabels = {}): WorkRow {
  return { kind: 'call', name: 'quote', labels: { node: 'api-1', program: 'web', ...labels }, cell }
}

export const healthy = quote(timed(80, 9))
export const slow = quote(timed(80, 450))

export class Bench {
  now = 0
  names: FabricNames = NAMES
  judge = new WorkJudge(0)
  found: readonly Degradation[] = []

  /** Feeds the same rows several times, and returns the sentences of the problems at the end. */
  run(intervals: number, rows: WorkRow[], more: Partial<JudgedInterval> = {}): string[] {
    for (let done = 0; done < intervals; done++, this.now += 10)
      this.found = this.judge.judge({ start: this.now, rows, ...more })
    return this.roots().map(({ finding }) => finding.summary)
  }

  /** Like {@link run}, for rows that change. The first step is 1. */
  vary(intervals: number, rowsAt: (step: number) => WorkRow[], more?: Partial<JudgedInterval>) {
    for (let step = 1; step <= intervals; step++) this.run(1, rowsAt(step), more)
    return this.run(0, [])
  }

  /** @param ofRules Findings that rules have made at the same time. */
  roots(...ofRules: Finding[]) {
    return rootCauses([...ofRules, ...findingsAbout(this.found, this.names).keys()])
  }

  /** Replaces the judge by one that knows only what a handover contains. */
  handOver(): void {
    const { changes, watchedSince } = this.judge
    const watches = JSON.parse(JSON.stringify(this.judge.save(() => true)))
    this.judge = new WorkJudge(watchedSince)
    for (const saved of watches) this.judge.adopt(saved, this.now)
    for (const change of changes) this.judge.changed(change)
  }

  changed(change: Omit<WorkChange, 'at'>): void {
    this.judge.changed({ ...change, at: this.now })
  }

  acknowledge(): void {
    for (const one of this.found) this.judge.accept(one)
  }
}

export function afterHealthyMinute(rows = [healthy]): Bench {
  const bench = new Bench()
  bench.run(6, rows)
  return bench
}
