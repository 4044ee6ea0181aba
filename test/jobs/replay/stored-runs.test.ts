/** Runs without a `start` note, from a queue that did not unwind, replay and finish. */
import { describe, expect, it } from 'vitest'
import { z } from 'zod'
import { defineContract, type Node } from '../../../src/index.ts'
import { readExport } from '../../../src/jobs/replay/index.ts'
import { createTestFabric, replay } from '../../../src/testing.ts'
import { trip } from './stored-runs/trip.ts'

const fileOf = (id: string) => new URL(`./stored-runs/${id}.json`, import.meta.url)
const setup = (node: Node) => node.workflow('trip', trip([]))
/** It lacks the signal for which the stored run waits. */
const contract = defineContract({
  workflows: { trip: { input: z.string(), signals: { listed: z.null() } } },
})

describe('the replay of a stored run', () => {
  it.each([
    ['waiting', "The code goes on with 'unlisted'."],
    ['stopped', "The code would go on with 'unlisted'."],
    ['left-work', 'The code returns [42,null], and the run returned [null,null].'],
    ['late-cancel', 'The code returns [42,null], as the run did.'],
  ])('finds no difference in %s', async (id, ending) => {
    const report = await replay(fileOf(id), setup, { contract })
    expect(report).toMatchObject({ differences: [], warnings: [], unreached: [], ending })
  })

  it("takes defaults: '0.8', and refuses any other value with the upgrade step", async () => {
    const replayWith = (defaults: unknown) =>
      replay(fileOf('waiting'), setup, { defaults: defaults as '0.8' })
    expect(await replayWith('0.8')).toMatchObject({ differences: [] })
    for (const defaults of ['0.7', null])
      await expect(replayWith(defaults)).rejects.toThrow("'defaults' must be removed")
  })
})

describe('a stored run that waits for a signal that the contract lacks', () => {
  /** Stores the records of the export as their worker did, and then starts a worker. */
  async function continued() {
    const { id, input, records } = await readExport(fileOf('waiting'))
    const fabric = await createTestFabric({ nodes: 1, seed: 1, contract })
    const node = fabric.node(0) as unknown as Node
    const ask = (fun: string, more: object) =>
      fabric.settle(node.callWith({ kwargs: { queue_name: 'workflow.trip', ...more } }, fun))
    await fabric.settle(node.declareQueue('workflow.trip'))
    const run = await fabric.settle(node.workflows.start('trip', input, { id }))
    await ask('queue_receive', { subscriber_id: 'earlier', wait_seconds: 1 })
    const claim = { job_id: id, subscriber_id: 'earlier', attempt: 1 }
    await ask('queue_job_step', { ...claim, place: 0, records: JSON.stringify(records) })
    await ask('queue_job_suspend', { ...claim, signals: 0, wake_at: null })
    const ran: string[] = []
    await fabric.settle(node.workflow('trip', trip(ran)).ready)
    return { ask, fabric, ran, run, [Symbol.dispose]: () => fabric.close() }
  }

  it('gets that signal and its numeric code, and repeats no step', async () => {
    using world = await continued()
    const { ask, fabric, ran, run } = world
    await ask('queue_job_signal', { job_id: run.id, name: 'unlisted', value: 'yes' })
    expect([await fabric.settle(run.result()), ran]).toEqual([[42, 'yes'], []])
  })

  it('cleans up if it is cancelled', async () => {
    using world = await continued()
    const { fabric, ran, run } = world
    await fabric.settle(run.cancel())
    await expect(fabric.settle(run.result())).rejects.toMatchObject({ name: 'JobCancelledError' })
    expect(ran).toEqual(['undo'])
  })
})
