/**
 * An `authorize` hook may expect the call alone, or the arguments too. Each hook below
 * is tried in every wrapper, and must decide as it does when called as its author meant.
 */
import { describe, expect, it } from 'vitest'
import type { Call } from '../../../src/index.ts'
import { startNode } from '../../node/web/web-world.ts'

type Hook = (call: Call, second?: never) => unknown

/** The source is compiled here, so that no tool rewrites the parameters. */
const compile = (source: string): Hook => new Function(`return ${source}`)()

const WRAPPERS = [
  'hook => hook',
  'hook => hook.bind(null)',
  'hook => (...given) => hook(...given)',
  'hook => async (call, ...rest) => hook(call, ...rest)',
  'hook => function () { return hook.apply(this, arguments) }',
  'hook => function (call) { return hook.apply(this, arguments) }',
  'hook => function () { const given = arguments; return hook.apply(this, given) }',
  'hook => function () { return hook(...[...arguments]) }',
  'hook => new Proxy(hook, {})',
]
/** These refuse every call of the test, as none of them gets a second argument from its author. */
const REFUSING = [
  '(call, isOpen = false) => isOpen',
  'async (call, isOpen = false) => call.caller.identity === "root" || isOpen',
  '(call, isOpen) => Boolean(isOpen)',
  '(c,o=!1)=>o',
  '(call, args = false) => args',
  'function (call, /* for tests */ isOpen = false) { return isOpen }',
  '({ caller }, isOpen = false) => caller.isAdmin === 7 || isOpen',
  '({ check(call, isOpen = false) { return isOpen } }).check',
  'function (call) { return arguments.length > 1 && arguments[1] !== undefined }',
  '(call, ...flags) => flags.some(Boolean)',
  '(call, roles = ["root"]) => roles.includes("own")',
  '(call, guests = []) => guests.includes("own")',
  '(call, url = "http://a", isOpen = false) => url !== "http://a"',
]
/** These admit the argument `own`, and no other. */
const READING = [
  '(call, args) => args[0] === "own"',
  'async (call, args) => args.includes("own")',
  '(call, [name]) => name === "own"',
  '(a,b)=>b[0]==="own"',
  '(call, given) => given?.[0] === "own"',
  '(call, args) => args?.[0] !== "other"',
  '(call, args = []) => !args.includes("other")',
]

async function verdictsOf(hook: Hook, wrapper = 'hook => hook'): Promise<unknown[]> {
  const node = await startNode()
  const authorize = (compile(wrapper) as (hook: unknown) => never)(hook)
  node.register('open', () => 'ran', { authorize })
  const verdictFor = (name: string) => node.call('open', name).catch(({ rpcCode }) => rpcCode)
  const verdicts = [await verdictFor('own'), await verdictFor('other')]
  await node.stop()
  return verdicts
}

describe.each(WRAPPERS)('authorize, wrapped as %s', (wrapper) => {
  it("never takes the caller's arguments for a parameter of its own", async () => {
    for (const source of REFUSING)
      expect(await verdictsOf(compile(source), wrapper), source).toEqual([403, 403])
  })

  it('decides by the arguments if it asks for them', async () => {
    for (const source of READING) {
      const hook = compile(source)
      const [own, other] = await verdictsOf(hook, wrapper)
      expect(other, source).toBe(403)
      // A wrapper that hides the second parameter makes this hook look like one that takes only the
      // call.
      const isUnclear = source.includes('given?.') && !/bind|Proxy|=> hook$/.test(wrapper)
      expect(own, source).toBe(isUnclear ? 403 : 'ran')
    }
  })

  it('admits whom it admits without the arguments', async () => {
    for (const source of ['() => true', '(call, isOpen = true) => isOpen', '(a, b) => true'])
      expect(await verdictsOf(compile(source), wrapper), source).toEqual(['ran', 'ran'])
  })
})

describe('authorize', () => {
  it.each(['(call)', 'call', '({ caller })', '(call, args)', '(call, flag = false)', '(a, [b])'])(
    'runs once for each call if it is declared as %s',
    async (head) => {
      let runs = 0
      const hook = new Function('count', `return ${head} => count()`)(() => ++runs)
      expect(await verdictsOf(hook)).toEqual(['ran', 'ran'])
      expect(runs).toBe(2)
    },
  )

  it('admits nobody if it fails for a reason other than the missing arguments', async () => {
    const hook = compile('(call, isOpen = false) => isOpen || call.caller.user.id === "root"')
    expect(await verdictsOf(hook, WRAPPERS[2])).toEqual([1003, 1003])
  })

  it('says how to declare a hook whose two answers differ', async () => {
    const node = await startNode()
    const authorize = compile('(...given) => given[1]?.[0] === 1') as never
    node.register('open', () => 'ran', { authorize })
    await expect(node.call('open', 1)).rejects.toMatchObject({
      details: expect.stringContaining('(call, args)'),
    })
  })
})
