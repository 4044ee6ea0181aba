/** Tests the record of a run's wait, for every kind of queue storage. */
import { expect, it } from 'vitest'
import type { Node } from '../../../src/index.ts'
import { define, sender, suspended } from './flows.ts'

export function storedWaitPromises(nodes: () => readonly Node[]): void {
  it('knows the kind and the name of a wait that its words cannot hold', async () => {
    // The words are cut before the end of this name.
    const signal = 'go-on.'.repeat(33)
    const { name, queue } = await define((run) => run.waitFor(signal))
    const run = await sender.workflows.start(name, null)
    await suspended(run)
    const [own] = nodes().flatMap((node) => node.queues?.get(queue) ?? [])
    const wait = { kind: 'signal', names: [signal] }
    expect((await own?.jobs.stored(run.id))?.wait).toMatchObject(wait)
    expect(await own?.openGroups()).toContainEqual(
      expect.objectContaining({ wait: expect.objectContaining(wait) }),
    )
  })
}
