import type { TappedWork } from '../../../core/wire/index.ts'
import type { JsonAnswer, MonitorClient } from '../monitoring/client.ts'
import { searchBody } from './filter-options.ts'

/** Asks for the trace of an id. An older release refuses `whole`, and shows only the work below. */
export async function askTrace(
  client: MonitorClient,
  id: string,
  { isWhole } = { isWhole: true },
): Promise<JsonAnswer> {
  const path = `/mgmt/v1/timelines/${encodeURIComponent(id)}`
  const whole = isWhole ? await client.getJson(`${path}?whole=true`) : undefined
  return whole === undefined || whole.status === 400 ? client.getJson(path) : whole
}

/** Returns the work that has ended since the cursors, and renews the watch of each node. */
export async function askTap(
  client: MonitorClient,
  query: URLSearchParams,
  after: TappedWork['cursors'],
): Promise<TappedWork> {
  return searchBody(await client.postJson(`/mgmt/v1/traces/tap?${query}`, { after })) as TappedWork
}
