/** A real node whose work fails after it has done something, so that its trace is kept. */
import { onTestFinished, vi } from 'vitest'
import { type CallSpan, type TraceRow, traceRows } from '../../../src/core/wire/index.ts'
import type { SettingsInput } from '../../../src/index.ts'
import { startMonitored } from '../../support/monitored-node.ts'
import { READ_TOKEN, TOKEN } from './traced-fabric.ts'

export const PATIENCE = { timeout: 30_000 }

export async function startExplaining(settings: SettingsInput = {}) {
  const monitored = await startMonitored({
    enableDefaultQueue: true,
    monitoringToken: TOKEN,
    monitoringReadToken: READ_TOKEN,
    ...settings,
  })
  const { node } = monitored
  onTestFinished(() => node.stop())
  let count = 0

  async function ask(path: string, token = TOKEN) {
    const headers = { authorization: `Bearer ${token}` }
    return (await monitored.json(`/mgmt/v1${path}`, { headers })).body
  }
  const spansOf = (id: string): Promise<CallSpan[]> =>
    vi.waitUntil(async () => (await ask(`/timelines/${id}?whole=true`)).spans, PATIENCE)

  /** Runs work as a call that fails afterwards, and returns its trace. */
  async function traceOf(work: () => unknown) {
    const name = `work${count++}`
    node.register(name, async () => {
      await Promise.allSettled([work()])
      throw new Error('kept')
    })
    const id: string = await node.call(name).then(String, (error) => error.traceId)
    const spans = await spansOf(id)
    return { id, spans, requests: requestsIn(spans) }
  }

  async function waitsOf(name: string): Promise<(string | null)[]> {
    const { open } = await ask(`/work/open?name=${name}`)
    return open.map((row: { waits_for: string | null }) => row.waits_for)
  }
  return { ...monitored, ask, spansOf, traceOf, waitsOf }
}

export function requestsIn(spans: readonly CallSpan[]): TraceRow[] {
  return traceRows(spans).filter(({ summary }) => summary)
}
