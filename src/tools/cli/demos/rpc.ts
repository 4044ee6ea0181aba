import { memberAt } from '../../../core/base/index.ts'
import type { Stage } from './stage.ts'

export async function showRpc(stage: Stage): Promise<void> {
  const node = await stage.node({}, (own) => {
    own.register('add', (a: number, b: number) => a + b)
    own.register('double', (n: number) => 2 * n)
  })
  const client = await stage.client(node)
  stage.shows('add(2, 3)', await client.call('add', 2, 3), 5)
  const graph = await client.request([
    { name: 'sum', fun: 'add', args: [2, 3] },
    { name: 'result', fun: 'double', args: ['sum'] },
  ])
  stage.shows('sum = add(2, 3); result = double(sum)', memberAt(graph, 'result'), 10)
  const refusal = await client.call('ad', 1, 2).catch((error: Error) => error.message)
  stage.shows(
    'ad(1, 2), which no node has',
    refusal,
    "Command not found: ad: no node registers 'ad'; did you mean 'add'?",
  )
}
