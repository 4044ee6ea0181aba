import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { eventually, fabric, knows, offer } from '../../../../test/support/synced-catalogs.ts'
import {
  decodeSync,
  encodeSync,
  type FunctionEntry,
  OutboundFrame,
  RawJson,
  SYNC_ITEMS_MAX,
  type SyncFrame,
  type SyncMessage,
  type SyncMessageOf,
  type SyncState,
} from '../../../core/wire/index.ts'
import { keyText } from '../catalog/kinds.ts'
import type { OwnerUpdate } from '../catalog/owner-record.ts'
import { createModels, type Model, restored, shortened } from './alike.ts'

/**
 * Builds a record with the given functions. `words` distinguishes functions that have the same
 * name.
 */
function recordOf(
  nodeId: string,
  functions: readonly { readonly name: string; readonly words: string; readonly version: number }[],
): OwnerUpdate {
  const entries = functions.map(({ name, version, words }) => {
    const entry: FunctionEntry = {
      identity: { name, function_id: name, version: '1.0.0' },
      resources: [],
      node_id: nodeId,
      cluster_id: `cluster-of-${nodeId}`,
      scope: 'zone',
      tags: words === '' ? [] : [words],
      advertised_at: 1000 + version / 8,
      ttl_seconds: 120,
      rpc_summary: new RawJson(JSON.stringify({ summary: words })),
    }
    return { kind: 'functions' as const, version, entry }
  })
  const stamp = { node_id: nodeId, epoch: 7, version: 9, beat: 1 }
  return {
    ...stamp,
    cluster_id: `cluster-of-${nodeId}`,
    instance_id: nodeId,
    age_ms: 0,
    since: 0,
    whole: 9,
    entries,
    removals: [],
  }
}

function modelOf(record: OwnerUpdate): Model {
  return createModels({ ownerStamp: () => record, ownerState: () => record }).of(
    record.node_id,
  ) as Model
}

function throughWire(state: SyncState, { stamp }: Model): SyncMessageOf<'state'> {
  const text = encodeSync({ kind: 'state', owners: [state], model: stamp })
  const read = decodeSync(JSON.parse(text), text, 0)
  expect(read).toMatchObject({ dropped: [] })
  return (read as { message: SyncMessageOf<'state'> }).message
}

const functions = fc.uniqueArray(
  fc.record({
    name: fc.constantFrom(...'abcdefgh'),
    words: fc.constantFrom('', 'same', 'other'),
    version: fc.integer({ min: 1, max: 3 }),
  }),
  { selector: ({ name }) => name },
)

describe('functions that two nodes have in common', () => {
  it('arrive as their owner announced them, whatever the sender offers itself', async () => {
    await fc.assert(
      fc.property(functions, functions, (theirs, own) => {
        const record = recordOf('theirs', theirs)
        const model = modelOf(recordOf('own', own))
        const { owners, model: named } = throughWire(shortened(record, model), model)
        const { entries, ...head } = restored(
          owners[0] as SyncState,
          named,
          () => model,
        ) as SyncState
        const { entries: wanted, ...wantedHead } = record
        const byKey = (list: SyncState['entries']) =>
          new Map(list.map((change) => [keyText(change.kind, change.entry), change]))
        expect(head).toEqual(wantedHead)
        expect(byKey(entries)).toEqual(byKey(wanted as SyncState['entries']))
      }),
    )
  })

  it('take only a few bytes in total', () => {
    const many = Array.from({ length: 50 }, (_, i) => ({
      name: `orders.number-${i}`,
      words: 'What it does, in a few words.',
      version: 1,
    }))
    const model = modelOf(recordOf('own', many))
    const short = encodeSync({
      kind: 'state',
      owners: [shortened(recordOf('theirs', many), model)],
      model: model.stamp,
    })
    expect(short.length).toBeLessThan(700)
  })

  it('are requested in full if the receiver lacks that version of the record they refer to', () => {
    const model = modelOf(recordOf('own', [{ name: 'a', words: '', version: 1 }]))
    const state = shortened(recordOf('theirs', [{ name: 'a', words: '', version: 1 }]), model)
    expect(restored(state, model.stamp, () => model)?.entries).toHaveLength(1)
    expect(restored(state, { ...model.stamp, version: 8 }, () => model)).toBeUndefined()
    expect(restored(state, undefined, () => model)).toBeUndefined()
    expect(restored(state, model.stamp, () => undefined)).toBeUndefined()
    const beyond = { ...state, alike: [{ version: 1, advertised_at: 0, first: 0, count: 2 }] }
    expect(restored(beyond, model.stamp, () => model)).toBeUndefined()
  })

  it('spread through a fabric as shortened records, including to a node that joins later', async () => {
    const net = fabric()
    const names = Array.from({ length: 40 }, (_, i) => `orders.number-${i}`)
    const first = net.add('first', { printed: true })
    offer(first, ...names)
    for (let i = 0; i < 8; i++) {
      const member = net.add(`n${i}`, { printed: true })
      offer(member, ...names, `only.${i}`)
      net.bus.link('first', member.id)
      await net.time.advance(1_000)
    }
    const all = net.members.map(({ id }) => id).sort()
    const knowsAll = (): boolean =>
      net.members.every(
        (member) =>
          names.every((name) => member.catalog.functionsNamed(name).length === all.length) &&
          all.every((_, i) => i === 8 || knows(member, `only.${i}`)),
      )
    expect(await eventually(net, knowsAll, 10_000)).toBe(true)
    // Each of the nine records has 40 functions of 300 bytes, and eight other nodes need them.
    const bytes = net.members.reduce(
      (sum, { sync }) => sum + sync.snapshot().bytes_sent_estimate,
      0,
    )
    expect(bytes).toBeLessThan((9 * 8 * 40 * 300) / 2)
  })

  it('are sent in full to a node that names no model, and requested again from a node whose record has changed', async () => {
    const net = fabric()
    const node = net.add('node')
    const other = net.add('other')
    for (const member of [node, other]) offer(member, 'a', 'b')
    net.bus.link('node', 'other')
    await net.time.advance(1_000)

    const received: SyncMessage[] = []
    const peer = net.bus.join('peer', {
      extensions: ['sync/1'],
      connected: () => {},
      lost: () => {},
      frame: (_from, frame) => received.push((frame.value as SyncFrame).payload),
    })
    const send = (payload: SyncMessage): boolean =>
      peer.send('node', new OutboundFrame<SyncFrame>({ role: 'fabric-sync', payload }, () => ''))
    net.bus.link('peer', 'node')
    await net.time.advance(1_000)

    received.length = 0
    send({ kind: 'want', owners: [{ node_id: 'other', epoch: 0, since: 0 }] })
    await net.time.advance(100)
    const [answer] = received.filter(({ kind }) => kind === 'state') as SyncMessageOf<'state'>[]
    expect(answer?.model).toBeUndefined()
    expect(answer?.owners[0]?.entries.map(({ kind }) => kind).sort()).toEqual([
      'functions',
      'functions',
      'nodes',
    ])

    received.length = 0
    const { entries: _, ...head } = recordOf('late', [])
    const alike = [{ version: 1, advertised_at: 0, first: 0, count: 1 }]
    send({
      kind: 'state',
      owners: [{ ...head, entries: [], alike }],
      model: { epoch: 3, version: 3, functions: 1 },
    })
    // No honest node would refer to this many entries.
    const countless = [{ version: 1, advertised_at: 0, first: 0, count: SYNC_ITEMS_MAX + 1 }]
    send({
      kind: 'state',
      owners: [{ ...head, entries: [], alike: countless }],
      model: { epoch: 3, version: 3, functions: 1 },
    })
    await net.time.advance(50)
    const wishes = received.filter(({ kind }) => kind === 'want')
    expect(wishes).toEqual(
      new Array(2).fill({ kind: 'want', owners: [{ node_id: 'late', epoch: 7, since: 0 }] }),
    )
  })
})
