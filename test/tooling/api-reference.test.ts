import { expect, it } from 'vitest'
import { apiPages } from '../../scripts/api-reference/pages.ts'
import * as mpreg from '../../src/index.ts'

const pages = apiPages()
const text = [...pages.values()].join('\n')

it('has a section for every value that the package exports', () => {
  expect(Object.keys(mpreg).filter((name) => !text.includes(`### \`${name}\``))).toEqual([])
})

it('shows overloads and public members, but neither bodies nor private members', () => {
  expect(pages.get('api/client.md')).toContain('function connect<C extends Contract>(')
  expect(pages.get('api/client.md')).toContain('class CommandNotFoundError extends RpcError {')
  expect(text).not.toMatch(/^\s+(?:return |(?:readonly )?#\w+)/m)
})

it('begins with the main names, and keeps the other members and exports under "Advanced"', () => {
  const [index = ''] = (pages.get('api.md') ?? '').split('## Advanced')
  const listed = Array.from(index.matchAll(/^\| \[?`(\w+)`/gm), ([, name]) => name)
  expect(listed).toEqual(expect.arrayContaining(['createNode', 'connect', 'submit', 'workflow']))
  expect(listed).not.toContain('assignHub')
  expect(index).toContain(`only these ${listed.length} names`)
  const [main, advanced] = (pages.get('api/mpreg.md') ?? '').split('## Advanced')
  for (const name of ['  stream<', '  readonly send:', '  readonly users:', '  presence<'])
    expect(main).toContain(name)
  for (const name of ['  explainPeer(', '### `assignHub`']) {
    expect(main).not.toContain(name)
    expect(advanced).toContain(name)
  }
})

it('leaves out the members that only MPREG itself uses', () => {
  expect(text).not.toMatch(/@internal|sayGoodbye|debugWork/)
})
