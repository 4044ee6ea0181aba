import type { TappedWork } from '../../../core/wire/index.ts'
import type { JsonAnswer, MonitorClient } from '../monitoring/client.ts'
import { searchBody } from './filter-options.ts'

/** Asks for the trace of an id. Without `isWhole`, the answer has only the work below that id. */
export function askTrace(
  client: MonitorClient,
  id: string,
  { isWhole } = { isWhole: true },
): Promise<JsonAnswer> {
  const path = `/mgmt/v1/timelines/${encodeURIComponent(id)}`
  return client.getJson(isWhole ? `${path}?whole=true` : path)
}

/** Returns the work that has ended since the cursors, and renews the watch of each node. */
export async function askTap(
  client: MonitorClient,
  query: URLSearchParams,
  after: TappedWork['cursors'],
): Promise<TappedWork> {
  return searchBody(await client.postJson(`/mgmt/v1/traces/tap?${query}`, { after })) as TappedWork
}
