import { describe, expect, it } from 'vitest'
import { type GossipMessage, RawJson } from '../../../core/wire/index.ts'
import { draftDelta } from '../catalog/delta.ts'
import { newMessage } from './message.ts'
import { type Audience, createOutbox, type Outgoing } from './outbox.ts'

function item(
  id: string,
  overrides: Partial<GossipMessage> = {},
  audience: Audience = 'unversioned',
): Outgoing {
  const made = newMessage({
    message_type: 'rumor',
    payload: new RawJson('1'),
    message_id: id,
    sender_id: 'X',
    vector_clock: {},
    sequence_number: 1,
    ttl: 10,
    max_hops: 5,
    created_at: 1_000,
  })
  return { message: { ...made, ...overrides } as GossipMessage, holders: new Set(), audience }
}

function update(id: string, updateId: string, hops: number, audience?: Audience): Outgoing {
  const payload = draftDelta().finish({ update_id: updateId, cluster_id: 'c', sent_at: 0 })
  return item(
    id,
    { message_type: 'catalog_update', payload, hop_count: hops } as Partial<GossipMessage>,
    audience,
  )
}

function idsOf(items: readonly Outgoing[]): string[] {
  return items.map(({ message }) => message.message_id)
}

describe('the outbox', () => {
  it('puts local control messages first, and keeps the order within each kind', () => {
    const outbox = createOutbox(10)
    for (const next of [
      item('r'),
      update('forwarded', 'u1', 2),
      update('first', 'u2', 0),
      update('second', 'u3', 0),
    ])
      outbox.put(next)
    expect([outbox.length, outbox.catalogUpdates]).toEqual([4, 3])
    expect(idsOf(outbox.take(3))).toEqual(['first', 'second', 'r'])
    expect(idsOf(outbox.take(3))).toEqual(['forwarded'])
    expect([outbox.length, outbox.catalogUpdates]).toEqual([0, 0])
  })

  it('keeps the duplicate update with fewer hops, and never drops an unrelated update', () => {
    const outbox = createOutbox(10)
    for (const next of [
      update('far', 'u', 3),
      update('other', 'v', 3),
      update('near', 'u', 1),
      update('tie', 'u', 1),
    ])
      outbox.put(next)
    for (const next of [
      update('unnamed1', '', 1),
      update('unnamed2', '', 1),
      update('bridge', 'u', 0, 'reference'),
    ])
      outbox.put(next)
    expect(outbox.catalogUpdates).toBe(5)
    expect(idsOf(outbox.take(10))).toEqual(['bridge', 'near', 'other', 'unnamed1', 'unnamed2'])
    outbox.put(update('again', 'u', 5))
    expect(idsOf(outbox.take(10))).toEqual(['again'])
  })

  it('refuses messages when it is full, and drops expired ones', () => {
    const outbox = createOutbox(2)
    expect(
      ['a', 'b', 'c'].map((id) => outbox.put(item(id, { expires_at: id === 'a' ? 5 : 50 }))),
    ).toEqual([true, true, false])
    outbox.dropExpired(5)
    expect(outbox.length).toBe(2)
    outbox.dropExpired(6)
    expect(outbox.length).toBe(1)
  })
})

it('refuses a message beyond its bytes, and has room again once others have left', () => {
  const outbox = createOutbox(100, 25_000)
  const large = (id: string) =>
    item(id, { payload: new RawJson(`"${'x'.repeat(10_000)}"`) } as Partial<GossipMessage>)
  const putThree = () => ['a', 'b', 'c'].map((id) => outbox.put(large(id)))
  expect(putThree()).toEqual([true, true, false])
  outbox.take(2)
  expect(putThree()).toEqual([true, true, false])
  outbox.dropExpired(2_000)
  expect(putThree()).toEqual([true, true, false])
})
