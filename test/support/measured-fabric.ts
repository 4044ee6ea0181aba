/** A simulated fabric whose tables of measurements are collected, with one program per client. */
import { type Client, type ClientOptions, connectWith } from '../../src/client.ts'
import { groupRows } from '../../src/core/telemetry/index.ts'
import type { ResourceReading, WorkChange, WorkLabels, WorkRow } from '../../src/core/wire/index.ts'
import type { SettingsInput } from '../../src/node/app/index.ts'
import { createFabric } from '../../src/tools/sim/index.ts'

export async function measuredFabric(
  nodes: number,
  settings: (index: number) => SettingsInput = () => ({}),
) {
  let nextClient: Partial<ClientOptions> = {}
  const fabric = await createFabric<Client>(
    { connect: (dial, options) => connectWith(dial, { ...options, ...nextClient }) },
    {
      nodes,
      seed: 1,
      monitored: true,
      settings: (index) => ({ name: `n${index}`, ...settings(index) }),
    },
  )
  const rows: WorkRow[] = []
  const callerEnds: WorkRow[] = []
  const changes: WorkChange[] = []
  const resources: ResourceReading[] = []
  function observe(index: number): void {
    const work = fabric.node(index).debugWork()
    work.onChange((change) => changes.push(change))
    work.onInterval((interval) => {
      rows.push(...interval.rows)
      callerEnds.push(...(interval.callerEnds ?? []))
      resources.push(...interval.resources)
    })
  }
  for (const index of fabric.live) observe(index)
  await fabric.until(() => fabric.converged(), 30_000)

  return {
    fabric,
    changes,
    resources,
    /** Collects from a node again after it has restarted. */
    observe,
    program(program: string, index: number, options: Partial<ClientOptions> = {}) {
      nextClient = { program: { program, pid: 1, host: 'app-host' }, ...options }
      return fabric.client(index)
    },
    /** Ends the interval, and returns all rows of a subject so far, grouped by the given labels. */
    async rowsOf(name: string, ...labels: (keyof WorkLabels)[]) {
      await fabric.advance(10_000)
      const named = rows.filter((row) => row.name === name)
      return groupRows(named, labels)
        .map((row) => ({ ...row.labels, ...row.cell }))
        .sort((a, b) => (a.operation ?? '').localeCompare(b.operation ?? ''))
    },
    /** Ends the interval, and returns all rows so far, including the callers' ends of calls. */
    async allRows() {
      await fabric.advance(10_000)
      return { rows, callerEnds }
    },
    sleep: (index: number, ms: number) =>
      new Promise<void>((resolve) => void fabric.env(index).timers.after(ms, resolve)),
    [Symbol.dispose]: () => fabric.close(),
  }
}
