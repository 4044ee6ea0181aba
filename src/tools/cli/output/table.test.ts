import { describe, expect, it } from 'vitest'
import { tableText, wrappedLines } from './table.ts'

describe('a table', () => {
  it('prints each line of a multi-line cell, and draws borders only around rows', () => {
    const rows = [['one', ['first', 'second']], ['two'], [['a', 'b'], 'c']] as const
    expect(tableText({ title: 'Names', head: ['Field', 'Value'], rows })).toBe(
      [
        '      Names',
        '┌───────┬────────┐',
        '│ Field │ Value  │',
        '├───────┼────────┤',
        '│ one   │ first  │',
        '│       │ second │',
        '├───────┼────────┤',
        '│ two   │        │',
        '├───────┼────────┤',
        '│ a     │ c      │',
        '│ b     │        │',
        '└───────┴────────┘',
      ].join('\n'),
    )
    expect(tableText({ head: ['Field'], rows: [] })).toBe('┌───────┐\n│ Field │\n└───────┘')
  })

  it('wraps sentences to fit a terminal without splitting long words', () => {
    const url = `ws://${'x'.repeat(80)}`
    const lines = wrappedLines(`${'word '.repeat(20)}${url} ends`)
    expect(lines.filter((line) => line !== url).every((line) => line.length <= 60)).toBe(true)
    expect(lines.join(' ')).toBe(`${'word '.repeat(20)}${url} ends`)
    expect(wrappedLines('')).toEqual([])
  })

  it('handles a cell with hundreds of lines', () => {
    const names = Array.from({ length: 500 }, (_, index) => `component.number-${index}`)
    const text = tableText({ head: ['Field', 'Value'], rows: [['names', names]] })
    expect(text.split('\n')).toHaveLength(names.length + 4)
  })
})
