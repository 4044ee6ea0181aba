import { describe, expect, it } from 'vitest'
import { createConfiguredNames } from './configured-names.ts'

describe('configured peers', () => {
  it('become aliases of the node that they name with a different spelling, once that node is known', () => {
    const aliases: string[] = []
    const names = createConfiguredNames(
      ['WS://localhost:7400/', 'ws://127.0.0.1:7400', 'ws://b:1'],
      (alias, id) => aliases.push(`${alias} = ${id}`),
    )
    names.heardOf('ws://127.0.0.1:7401')
    expect(aliases).toEqual([])
    names.heardOf('ws://127.0.0.1:7400')
    names.heardOf('ws://127.0.0.1:7400')
    expect(aliases).toEqual(['WS://localhost:7400/ = ws://127.0.0.1:7400'])
  })
})
