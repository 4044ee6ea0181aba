import type { Stage } from './stage.ts'

export async function showCommands(stage: Stage): Promise<void> {
  const node = await stage.node({}, (own) => {
    own.register('add', (a: number, b: number) => a + b)
    own.register('count', async function* (to: number) {
      for (let n = 1; n <= to; n++) yield n
    })
  })
  const client = await stage.client(node)
  const counted: unknown[] = []
  for await (const n of client.stream('count', 3)) counted.push(n)
  stage.shows('for await (const n of count(3))', counted, [1, 2, 3])
  const sum = client.callWith(
    { waitFor: { paid: { topic: 'payments.17' } } },
    'add',
    'paid.amount',
    1,
  )
  await client.publish('payments.17', { amount: 20 })
  stage.shows('add(paid.amount, 1), once payments.17 has a message', await sum, 21)
}
