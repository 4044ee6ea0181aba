/** Measures a simulated node apart from its disk, which is in the same heap. */
import { json } from 'node:stream/consumers'
import { getHeapSnapshot } from 'node:v8'

interface HeapSnapshot {
  readonly snapshot: {
    readonly meta: { readonly node_fields: string[]; readonly node_types: [string[]] }
  }
  /** Each object has one number for each of `node_fields`. */
  readonly nodes: readonly number[]
  /** The references of one object after another, each as its type, name and target. */
  readonly edges: readonly number[]
  readonly strings: readonly string[]
}

/** The disk has only data. These kinds of object would lead from there to the rest of the heap. */
const SHARED_TYPES = ['closure', 'code', 'object shape']

/** Returns the bytes of the disk, and those of everything else in the heap and its buffers. */
export async function heapWithoutDisk(): Promise<{ bytes: number; diskBytes: number }> {
  const { edges, nodes, snapshot, strings } = (await json(getHeapSnapshot())) as HeapSnapshot
  const { node_fields: fields, node_types: types } = snapshot.meta
  const read = (object: number, field: string) => nodes[object + fields.indexOf(field)] as number
  const firstEdges = new Map<number, number>()
  let allBytes = 0
  for (let object = 0, edge = 0; object < nodes.length; object += fields.length) {
    firstEdges.set(object, edge)
    edge += 3 * read(object, 'edge_count')
    allBytes += read(object, 'self_size')
  }
  function referencesOf(object: number): { name: string | undefined; target: number }[] {
    return Array.from({ length: read(object, 'edge_count') }, (_, index) => {
      const edge = (firstEdges.get(object) as number) + 3 * index
      return { name: strings[edges[edge + 1] as number], target: edges[edge + 2] as number }
    })
  }

  const machines = firstEdges.keys().filter((one) => strings[read(one, 'name')] === 'SimMachine')
  const roots = machines.flatMap(referencesOf).filter(({ name }) => name === '#data')
  const disk = new Set(roots.map(({ target }) => target))
  let diskBytes = 0
  for (const object of disk) {
    diskBytes += read(object, 'self_size')
    for (const { target } of referencesOf(object))
      if (!SHARED_TYPES.includes(types[0][read(target, 'type')] as string)) disk.add(target)
  }
  return { bytes: allBytes - diskBytes, diskBytes }
}
