import { beforeAll, describe, expect, it } from 'vitest'
import { pureModules } from '../../scripts/modules.ts'
import { lintEverywhere } from './linted.ts'

/** One statement per line, so that a line number identifies the statement. */
const asksTheWorld = [
  "import { randomBytes } from 'node:crypto'",
  "import { setTimeout as sleep } from 'node:timers/promises'",
  'export const a = Date.now()',
  'export const b = new Date()',
  'export const c = performance.now()',
  'export const d = Math.random()',
  'export const e = crypto.randomUUID()',
  'export const f = crypto.getRandomValues(new Uint8Array(1))',
  'export const g = process.hrtime.bigint()',
  'export const h = setTimeout(() => {}, 1)',
  'export const i = setInterval(() => {}, 1)',
  'export const j = setImmediate(() => {})',
  'export const k = globalThis.setTimeout(() => {}, 1)',
  'export const l = { now: Date.now }',
]
const harmless = [
  'export const m = new Date(5)',
  "export const n = Date.parse('2020-01-01')",
  'queueMicrotask(() => {})',
  'export const o = [randomBytes, sleep]',
]
const code = `${[...asksTheWorld, ...harmless].join('\n')}\n`
const forbiddenLines = asksTheWorld.map((_, index) => index + 1)

const free = [
  'src/core/base/real-env.ts',
  'src/node/app/lifecycle/running-node.ts',
  'src/core/transport/tcp/tcp.ts',
  'test/rpc.test.ts',
]

describe('a pure module', () => {
  let reported: Map<string, number[]>

  beforeAll(() => {
    reported = lintEverywhere(code, [
      ...pureModules.map((module) => `src/${module}/deep/down.ts`),
      ...free,
    ])
  })

  it.each(pureModules)('(%s) may not use real time, randomness or timers', (module) => {
    expect(reported.get(`src/${module}/deep/down.ts`)).toEqual(forbiddenLines)
  })

  it.each(free)('is distinguished from other code: %s is exempt', (file) => {
    expect(reported.get(file)).toBeUndefined()
  })
})
