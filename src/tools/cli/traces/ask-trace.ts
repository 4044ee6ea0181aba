import type { JsonAnswer, MonitorClient } from '../monitoring/client.ts'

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
