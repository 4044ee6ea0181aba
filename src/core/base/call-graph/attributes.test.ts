import { expect, it } from 'vitest'
import { setAttribute } from './attributes.ts'
import {
  closeScope,
  currentScope,
  resumeScope,
  runInScope,
  type WorkScope,
  WorkSite,
} from './work-scope.ts'

async function attributesOf(site: WorkSite, work: () => unknown) {
  const scope: WorkScope = {
    site: undefined,
    nested: undefined,
    isFollowed: false,
    startedMs: 0,
    now: () => 0,
  }
  await runInScope(scope, site, work)
  closeScope(scope)
  return Object.fromEntries(scope.attributes ?? [])
}

it('keeps an attribute that only rare runs set after an await, from the second time on', async () => {
  const site = new WorkSite('call:quote')
  const run = (isRare: boolean) =>
    attributesOf(site, async () => {
      await Promise.resolve()
      if (isRare) setAttribute('rare', true)
    })
  for (let left = 100; left > 0; left--) await run(false)
  await run(true)
  expect(await run(true)).toEqual({ rare: true })
})

it("gives an attribute to the run that passed a callback, also after the callback's await", async () => {
  const { promise: finished, resolve: finish } = Promise.withResolvers<void>()
  let waiting: WorkScope | undefined
  const ofCaller = attributesOf(new WorkSite('call:caller'), () => {
    waiting = currentScope()
    return finished
  })
  const ofOpener = await attributesOf(new WorkSite('call:opener'), () =>
    resumeScope(waiting, async () => {
      await Promise.resolve()
      setAttribute('user', 'bob')
    }),
  )
  finish()
  expect([await ofCaller, ofOpener]).toEqual([{ user: 'bob' }, {}])
})

it('ignores what it cannot keep, and never throws', async () => {
  const { proxy, revoke } = Proxy.revocable({}, {})
  revoke()
  const invalid = [undefined, null, Number.NaN, 1n, Symbol(), {}, proxy, () => {}] as never[]
  setAttribute('outside', 1)
  const kept = await attributesOf(new WorkSite('call:quote'), () => {
    for (const value of invalid) setAttribute('name', value)
    for (const name of invalid) setAttribute(name, 1)
    for (let at = 0; at < 20; at++) setAttribute(`n${at}`, at)
    setAttribute('n0', 'again')
  })
  expect(Object.keys(kept)).toEqual(Array.from({ length: 16 }, (_, at) => `n${at}`))
  expect(kept.n0).toBe('again')
})
