import type { Cancel } from '../../base/index.ts'
import type { WorkChange, WorkInterval } from '../../wire/index.ts'

/** The length of an interval. Intervals begin at multiples of it, so those of all nodes line up. */
export const WORK_INTERVAL_SECONDS = 10

/** What the detectors, the history and Prometheus read of one node's measurements. */
export interface WorkFeed {
  /** Calls the observer at the end of each interval, including intervals without any work. */
  onInterval(observer: (interval: WorkInterval) => void): Cancel
  /** Calls the observer for each change that happens at this node. */
  onChange(observer: (change: WorkChange) => void): Cancel
}
