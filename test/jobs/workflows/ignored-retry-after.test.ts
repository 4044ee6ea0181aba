import { expect, it } from 'vitest'
import { setUp } from './sim-world.ts'

it.each([
  [429, null, ['queue mails', 'workflow order']],
  [429, '0.6', []],
  [500, null, []],
] as const)(
  'warns once of an ignored Retry-After, given the status %i and the defaults %s',
  async (status, defaults, expected) => {
    const { fabric, node, start, warnings } = await setUp({ defaults })
    let attempts = 0
    function refuse(): never {
      attempts++
      throw Object.assign(new Error('later'), { status, headers: { 'retry-after': '5' } })
    }
    await fabric.settle(node.declareQueue('mails'))
    node.consume('mails', refuse)
    node.workflow('order', (run) => run.step('charge', refuse))
    for (const input of [1, 2]) {
      await fabric.settle(node.submit('mails', input))
      await start('order', input)
    }
    await fabric.advance(20_000)
    const found = warnings().filter((text) => /Retry-After.*defaults: '0.6'/.test(text))
    expect(attempts).toBeGreaterThan(4)
    expect(found.map((text) => text.split(':')[0]).sort()).toEqual(expected)
  },
)
