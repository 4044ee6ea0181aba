/**
 * Uses V8's allocation sampler. A process has only one, so a sampler that another profiler has
 * started is read, but never started or stopped.
 */
import type { HeapProfiler } from 'node:inspector'
import type { Session } from 'node:inspector/promises'

type Allocations = HeapProfiler.SamplingHeapProfile & {
  readonly samples?: readonly { nodeId: number; ordinal: number; size: number }[]
}

/** The average distance between two sampled allocations. */
const SAMPLE_EVERY_BYTES = 65_536

/**
 * Begins to sample allocations. V8 collects garbage each time that the sample is read.
 * @returns A function that ends the sample, and returns the allocations that are still in use.
 */
export async function sampleAllocations(
  session: Session,
): Promise<(options?: { readonly mayHaveGarbage: boolean }) => Promise<Allocations>> {
  const read = async (): Promise<Allocations> =>
    (await session.post('HeapProfiler.getSamplingProfile')).profile
  // The question fails unless the sampler is running.
  const before = await read().catch(() => undefined)
  if (before === undefined)
    await session.post('HeapProfiler.startSampling', { samplingInterval: SAMPLE_EVERY_BYTES })
  return async (options) => {
    // This may only finish a collection under way, which spares all that was allocated meanwhile.
    if (!options?.mayHaveGarbage) await read()
    if (before !== undefined) return allocatedSince(before, await read())
    return (await session.post('HeapProfiler.stopSampling')).profile
  }
}

function allocatedSince(before: Allocations, now: Allocations): Allocations {
  const last = (before.samples ?? []).reduce((most, { ordinal }) => Math.max(most, ordinal), 0)
  const bytes = new Map<number, number>()
  for (const { nodeId, ordinal, size } of now.samples ?? [])
    if (ordinal > last) bytes.set(nodeId, (bytes.get(nodeId) ?? 0) + size)
  const nodes = [now.head]
  for (const node of nodes) {
    node.selfSize = bytes.get((node as typeof node & { id: number }).id) ?? 0
    for (const child of node.children) nodes.push(child)
  }
  return { head: now.head }
}
