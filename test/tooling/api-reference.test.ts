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
