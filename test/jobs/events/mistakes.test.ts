/** A mistake in sending events gets an error that names its remedy. */
import { expect, it } from 'vitest'
import { setUp } from '../workflows/sim-world.ts'

it.each([
  ['too much text', 1_000, 'x'.repeat(240_000)],
  ['too many numbers', 1_000, Array(100_000).fill(1)],
  ['too many events', 1_001, 1],
])('refuses a call with %s before it has read its last event', async (_, count, value) => {
  const { fabric, node } = await setUp()
  let isRead = false
  const last = {
    get value() {
      isRead = true
      return value
    },
  }
  const events = [...Array(count - 1).fill({ value }), last].map((data) => ({ name: 'row', data }))
  await expect(fabric.settle(node.events.sendMany(events))).rejects.toMatchObject({
    name: 'InvalidOptionError',
    message: expect.stringContaining('divide the list'),
  })
  expect(isRead).toBe(false)
})

it('does not take circular data for large data', async () => {
  const { fabric, node } = await setUp()
  const data: unknown[] = []
  data.push(data)
  await expect(fabric.settle(node.events.sendMany([{ name: 'row', data }]))).rejects.toThrow(
    'Nesting deeper',
  )
})

it('shows how to pass an event that was given as one object or as a list', async () => {
  const { node } = await setUp()
  const event = { name: 'paid', data: {} }
  for (const given of [event, [event]])
    await expect(node.events.send(given as never, undefined)).rejects.toThrow(
      'use events.send(name, data), or events.sendMany([{ name, data }])',
    )
})

it.each([
  [17, "a number in 'customer'; convert it with String()"],
  [undefined, "no text in 'customer'"],
  ['', "no text in 'customer'"],
  [{ id: 17 }, "no text in 'customer'"],
])('names the tag whose value is %j', async (customer, text) => {
  const { node } = await setUp()
  const tags = { tenant: 'acme', customer } as never
  await expect(node.events.send('paid', null, { tags })).rejects.toThrow(text)
})
