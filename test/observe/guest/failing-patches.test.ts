/** A patch that fails or is misnamed costs only its own measurement. */
import { channel } from 'node:diagnostics_channel'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import {
  applyPatch,
  type Patch,
  patchSwitchWarnings,
  silentLog,
} from '../../../src/core/base/index.ts'
import { listenTo } from '../../../src/observe/recording/listen-to.ts'
import { type Wrapper, wrapMethod } from '../../../src/observe/recording/wrap-method.ts'

function apply(install: (patch: Patch) => void) {
  const warnings: string[] = []
  const undo = applyPatch('pg', { ...silentLog, warn: (text) => warnings.push(text) }, install)
  onTestFinished(undo)
  return { undo, warnings }
}

function fail(): never {
  throw new TypeError('the row of ada@example.com')
}

describe('a patch', () => {
  const refusal = new Error('refused')
  const wrappers: Record<string, Wrapper<unknown>> = {
    before: fail,
    after(self, args, original) {
      try {
        original.apply(self, args)
      } finally {
        fail()
      }
    },
  }

  it.for(Object.keys(wrappers))('that throws %s the original changes no outcome', (when) => {
    const calls: number[] = []
    const driver = {
      query(id: number) {
        calls.push(id)
        if (id === 2) throw refusal
        return id
      },
    }
    const { warnings } = apply((patch) =>
      wrapMethod(patch, driver, 'query', wrappers[when] ?? fail),
    )
    expect(driver.query(1)).toBe(1)
    expect(() => driver.query(2)).toThrow(refusal)
    expect(calls).toEqual([1, 2])
    expect(warnings).toEqual([expect.stringMatching(/'pg'.*MPREG_DISABLED_PATCHES=pg/)])
    expect(warnings.join()).not.toContain('ada@')
  })

  it("does not count the original's error as its own", () => {
    const driver = { query: fail }
    const passOn: Wrapper<unknown> = (self, args, original) => original.apply(self, args)
    const { warnings } = apply((patch) => wrapMethod(patch, driver, 'query', passOn))
    expect(driver.query).toThrow(TypeError)
    expect(warnings).toEqual([])
  })

  it('leaves nothing behind if it meets a frozen object halfway', () => {
    const [client, pool] = [Object.create({ query() {} }), Object.freeze({ connect() {} })]
    const { warnings } = apply((patch) => {
      listenTo(patch, 'test:frozen', fail)
      wrapMethod(patch, client, 'query', fail)
      wrapMethod(patch, pool, 'connect', fail)
    })
    expect([Reflect.ownKeys(client), channel('test:frozen').hasSubscribers]).toEqual([[], false])
    expect(warnings).toHaveLength(1)
  })

  it('keeps the error of a listener from ending the process', () => {
    const { warnings } = apply((patch) => void listenTo(patch, 'test:failing', fail))
    channel('test:failing').publish({})
    expect(warnings).toHaveLength(1)
  })

  it('also removes the wrapper of an earlier copy that was undone beneath it', () => {
    const query = () => 'rows'
    const driver = { query }
    const copies = [1, 2].map(() => apply((patch) => wrapMethod(patch, driver, 'query', fail)))
    for (const { undo } of copies) undo()
    expect(driver.query).toBe(query)
  })

  it("keeps another tool's proxy of a wrapper that was undone", () => {
    const driver = { query: () => 'rows' }
    const start = () => apply((patch) => wrapMethod(patch, driver, 'query', () => 'measured'))
    const { undo } = start()
    driver.query = new Proxy(driver.query, { apply: (ours) => `traced ${ours()}` })
    undo()
    start().undo()
    expect(driver.query()).toBe('traced rows')
  })

  it("only passes calls on after its undo, beneath another tool's wrapper", () => {
    const driver = { query: () => 'rows' }
    const { undo } = apply((patch) => wrapMethod(patch, driver, 'query', () => 'measured'))
    const ours = driver.query
    driver.query = () => `traced ${ours()}`
    undo()
    expect(driver.query()).toBe('traced rows')
  })
})

it('an unknown name in the switch gets a warning with the known ones', () => {
  vi.stubEnv('MPREG_DISABLED_PATCHES', 'dns,postgres')
  onTestFinished(() => void vi.unstubAllEnvs())
  expect(patchSwitchWarnings()).toEqual([expect.stringMatching(/"postgres".* pg, /)])
})
