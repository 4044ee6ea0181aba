/**
 * Decides when messages are forwarded, and how many at a time.
 *
 * The interval shrinks while the queue is long and grows while it is short. It stays between a
 * tenth of and ten times the configured interval.
 */
import type { Clock } from '../../../core/base/index.ts'
import { BYTES_PER_MESSAGE_ESTIMATE, GOSSIP_STRATEGY } from './constants.ts'
import type { GossipDeps } from './ports.ts'

const QUEUE_LONG = 10
const QUEUE_SHORT = 3
/** The number of cycles over which the bandwidth is averaged. */
const BANDWIDTH_SAMPLES = 100
/** The tolerance for timers that fire slightly early because of rounding. */
const EARLY_MS = 0.5

/**
 * Returns the next interval, given the current one and the number of `pending` messages. Intervals
 * are in seconds.
 */
function nextInterval(interval: number, base: number, pending: number): number {
  if (pending > QUEUE_LONG) return Math.max(interval * 0.8, base * 0.1)
  if (pending < QUEUE_SHORT) return Math.min(interval * 1.2, base * 10)
  return interval
}

/**
 * Returns the maximum number of messages that one cycle takes from the queue. The longer the queue,
 * the more messages are taken per connected peer.
 */
export function dequeueBudget(peers: number, pending: number): number {
  if (peers <= 0) return 0
  const ratio = pending / peers
  let perPeer = 2
  if (ratio >= 8) perPeer = 8
  else if (ratio >= 4) perPeer = 6
  else if (ratio >= 2) perPeer = 4
  return Math.min(Math.max(10, 2 * peers, perPeer * peers), ratio >= 8 ? 512 : 256)
}

export interface SchedulerOptions {
  /** The base interval between cycles, in seconds. */
  readonly interval: number
  readonly fanout: number
}

export type Scheduler = ReturnType<typeof createScheduler>

export function createScheduler(
  { clock, nodeId, diagnostics }: Pick<GossipDeps, 'diagnostics' | 'nodeId'> & { clock: Clock },
  { interval: base, fanout }: SchedulerOptions,
) {
  let interval = base
  let cycles = 0
  let lastWall = 0
  let lastMs = Number.NEGATIVE_INFINITY
  const bandwidth: number[] = []

  function line(text: () => string): void {
    if (diagnostics.enabled('gossip_sched'))
      diagnostics.line('gossip_sched', `[DIAG_GOSSIP_SCHED] node=${nodeId} ${text()}`)
  }

  return {
    /** Returns true if a cycle is due, given the number of waiting messages. */
    shouldGossip(pending: number): boolean {
      const elapsed =
        lastMs === Number.NEGATIVE_INFINITY
          ? clock.wall() - lastWall
          : (clock.monotonic() - lastMs) / 1000
      const figures = (): string =>
        `pending=${pending} elapsed=${elapsed.toFixed(4)}s interval=${interval.toFixed(4)}s cycles=${cycles} fanout=${fanout} strategy=${GOSSIP_STRATEGY}`
      if (clock.monotonic() - lastMs < interval * 1000 - EARLY_MS) {
        if (pending > 0)
          line(() => `action=should_gossip decision=false reason=interval_guard ${figures()}`)
        return false
      }
      line(() => `action=should_gossip decision=${pending > 0} reason=ready_check ${figures()}`)
      return pending > 0
    },
    /** Adapts the interval and returns it, in seconds. */
    nextInterval(pending: number): number {
      const before = interval
      interval = nextInterval(interval, base, pending)
      line(
        () =>
          `action=next_interval pending=${pending} prev_interval=${before.toFixed(4)}s new_interval=${interval.toFixed(4)}s ` +
          `min_interval=${(base * 0.1).toFixed(4)}s max_interval=${(base * 10).toFixed(4)}s`,
      )
      return interval
    },
    /** Makes the next cycle due immediately. */
    hurry(): void {
      lastMs = Number.NEGATIVE_INFINITY
      lastWall = 0
    },
    recordCycle(messagesSent: number, pendingBefore: number, pendingAfter: number): void {
      cycles++
      lastMs = clock.monotonic()
      lastWall = clock.wall()
      const used = messagesSent * BYTES_PER_MESSAGE_ESTIMATE
      bandwidth.push(used)
      if (bandwidth.length > BANDWIDTH_SAMPLES) bandwidth.shift()
      line(
        () =>
          `action=record_cycle messages_sent=${messagesSent} bandwidth_used=${used} pending_before=${pendingBefore} ` +
          `pending_after=${pendingAfter} cycles_before=${cycles - 1} cycles_after=${cycles} last_gossip_time=${lastWall.toFixed(6)}`,
      )
    },
    /** Writes a diagnostic line about a change of the queue outside a cycle. */
    updatePending(pendingBefore: number, pendingAfter: number): void {
      line(
        () =>
          `action=update_pending pending_before=${pendingBefore} pending_after=${pendingAfter} requested=${pendingAfter}`,
      )
    },
    snapshot: (pending: number) => ({
      gossip_interval: base,
      adaptive_interval: interval,
      fanout,
      strategy: GOSSIP_STRATEGY,
      gossip_cycles: cycles,
      pending_messages: pending,
      /**
       * The average bytes per cycle over the last hundred cycles, estimated from message counts.
       */
      avg_bandwidth_usage:
        bandwidth.length === 0
          ? 0
          : bandwidth.reduce((sum, bytes) => sum + bytes, 0) / bandwidth.length,
      /** The time of the last cycle in Unix seconds, or 0 before the first cycle. */
      last_gossip_time: lastWall,
    }),
  }
}
