/** Lists the nodes whose metrics Prometheus should scrape. */
import type { Clock } from '../../../core/base/index.ts'
import type { NodeDetail } from '../../../core/wire/index.ts'
import type { ScrapedNode } from '../../../observe/http-api/index.ts'
import { ASKED_AT_ONCE_MAX, type Asking } from '../../host/index.ts'
import type { Lifetime, Lifetimes } from './lifetimes.ts'

export interface ScrapedNodesDeps {
  readonly clock: Clock
  readonly nodeId: string
  readonly lifetimes: Pick<Lifetimes, 'all' | 'learnEarlier'>
  readonly asking: Asking<{ detail(): NodeDetail | undefined }>
  monitoringUrl(): string | null
}

/** A failed node stays listed for this long, so that an alert on `up` can fire. */
const FAILED_SECONDS = 3_600
/** The remaining addresses are asked for at the next refresh. */
const ASKING_MS = 5_000

/** Resolves with the failed nodes first, and then the running ones. */
export async function scrapedNodes(deps: ScrapedNodesDeps): Promise<ScrapedNode[]> {
  const { clock, lifetimes, monitoringUrl, nodeId: self } = deps
  await Promise.all([lifetimes.learnEarlier(), learnAddresses(deps)])
  const all = lifetimes.all().sort((a, b) => Number(!a.end) - Number(!b.end) || a.since - b.since)
  const latest = new Map(all.map((one) => [one.nodeId, one]))
  const isExpected = ({ end }: Lifetime): boolean =>
    !end || (end.how !== 'stopped' && clock.wall() - end.at < FAILED_SECONDS)
  return all
    .filter((one) => latest.get(one.nodeId) === one && isExpected(one))
    .flatMap(({ clusterId, monitoringUrl: known, name, nodeId }) => {
      const url = nodeId === self ? monitoringUrl() : known
      return url ? [{ nodeId, name, clusterId, url }] : []
    })
}

/** Only linked nodes announce their address, so each of the others is asked until it answers. */
async function learnAddresses({ asking, clock, lifetimes, nodeId }: ScrapedNodesDeps) {
  const untilMs = clock.monotonic() + ASKING_MS
  const unknown = lifetimes
    .all()
    .filter((one) => !one.end && one.monitoringUrl === undefined && one.nodeId !== nodeId)
  while (unknown.length > 0 && clock.monotonic() < untilMs) {
    const batch = unknown.splice(0, ASKED_AT_ONCE_MAX).map(async (one) => {
      const url = (await asking.ask(one.nodeId, 'detail'))?.monitoring_url
      if (url) one.monitoringUrl = url
    })
    await Promise.all(batch)
  }
}
