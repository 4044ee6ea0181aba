/**
 * Renews the leases of all workflows of a worker in one statement. Each call of `work` takes them
 * anew, and nearly always finds that the workflows already have their triggers.
 */
import type { Clock } from '../../../core/base/index.ts'
import type { PostgresQueueStore } from '../../storage/index.ts'
import { shortDigest } from '../events/event-jobs.ts'
import { LEASE_MS, mergedTriggers, type TriggerLease, unionOf } from '../events/trigger-leases.ts'

export class LeaseRenewals {
  readonly #clock: Clock
  readonly #table: PostgresQueueStore['deployments']
  readonly #leases = new Map<string, TriggerLease>()

  constructor(clock: Clock, table: PostgresQueueStore['deployments']) {
    this.#clock = clock
    this.#table = table
  }

  /**
   * Returns false if the renewal cannot wait, because the workflow lacks one of the triggers, or
   * because its previous renewal is still waiting.
   */
  add(queue: string, lease: TriggerLease, stored: string | undefined): boolean {
    if (stored === undefined || this.#leases.has(queue)) return false
    if (mergedTriggers([stored, lease.triggers]) !== mergedTriggers([stored])) return false
    this.#leases.set(queue, lease)
    return true
  }

  /**
   * Resolves with the leases that must be renewed one by one, because the write has failed, or
   * because the triggers of their workflows are not what all leases add up to. It never rejects.
   */
  async write(): Promise<[string, TriggerLease][]> {
    const all = [...this.#leases]
    if (all.length === 0) return []
    const nowMs = Math.floor(this.#clock.wall() * 1000)
    const renewals = all.map(([queue, lease]) => ({
      queue,
      digest: shortDigest(queue),
      holder: shortDigest(lease.triggers),
      value: JSON.stringify(lease),
    }))
    const times = { nowMs, expiresMs: nowMs + LEASE_MS }
    const rows = await this.#table.renewLeases(renewals, times).catch(() => [])
    const found = new Map(rows.map((row) => [row.queue, row]))
    return all.filter(([queue, lease]) => {
      const row = found.get(queue)
      if (row === undefined) return true
      const others = (JSON.parse(row.others) as string[]).map((text) => JSON.parse(text))
      return unionOf([...others.filter(({ isOwn }) => !isOwn), lease]) !== row.triggers
    })
  }
}
