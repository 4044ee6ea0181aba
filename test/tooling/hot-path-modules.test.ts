import { beforeAll, describe, expect, it } from 'vitest'
import { hotPathModules } from '../../scripts/modules.ts'
import { lintEverywhere } from './linted.ts'

/** One statement per line, so that a line number identifies the statement. */
const assigned = [
  'holder.done = () => text',
  'holder.done = async (one: string) => text + one',
  'holder.done = function () { return text }',
]
const harmless = [
  'const done = () => text',
  'holder.done = done',
  'holder.list = [() => text]',
  'export const other = { done: () => text }',
]
const head = ["const holder: Record<string, unknown> = {}; const text = ''"]
const code = `${[...assigned, ...head, ...harmless].join('\n')}\n`

const free = [
  'src/core/transport/tcp/tcp.ts',
  'src/cli/main.ts',
  'src/core/rpc/forwarding/forwarder.test.ts',
]

describe('a module that handles messages', () => {
  let reported: Map<string, number[]>

  beforeAll(() => {
    reported = lintEverywhere(code, [
      ...hotPathModules.map((module) => `src/${module}/deep/down.ts`),
      ...free,
    ])
  })

  it.each(hotPathModules)(
    '(%s) may not create a function in an assignment to a property',
    (module) => {
      expect(reported.get(`src/${module}/deep/down.ts`)).toEqual(
        assigned.map((_, index) => index + 1),
      )
    },
  )

  it.each(free)('is distinguished from other code: %s is exempt', (file) => {
    expect(reported.get(file)).toBeUndefined()
  })
})
