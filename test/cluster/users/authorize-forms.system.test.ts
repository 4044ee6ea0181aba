/** The forms in which an `authorize` hook takes the arguments of a call. */
import { describe, expect, it } from 'vitest'
import { startNode } from '../../support/nodes.ts'

/** The source is compiled here, so that no tool rewrites the parameters. */
const compile = (source: string, ...given: unknown[]): never =>
  new Function('count', `return ${source}`)(...given) as never

const WRAPPERS = [
  'hook => hook',
  'hook => hook.bind(null)',
  'hook => (...given) => hook(...given)',
  'hook => function () { return hook.apply(this, arguments) }',
  'hook => new Proxy(hook, {})',
]
/** These admit the argument `own`, and no other. */
const READING = [
  '(call, args) => args[0] === "own"',
  'async (call, args) => args.includes("own")',
  '(call, [name]) => name === "own"',
  '(call, [name = "other"]) => name === "own"',
  '(a,b)=>b[0]==="own"',
  '(call, given) => given?.[0] === "own"',
  '(call, args = []) => !args.includes("other")',
]
/** These would take the caller's arguments for a parameter of their own. */
const MISTAKEN = [
  '(call, isOpen = false) => isOpen',
  '(c,o=!1)=>o',
  '(call, args = false) => args',
  'function (call, /* for tests */ isOpen = false) { return isOpen }',
  '({ caller }, isOpen = false) => caller.isAdmin || isOpen',
  '({ check(call, isOpen = false) { return isOpen } }).check',
  '(call, roles = ["root"]) => roles.includes("own")',
  '(call, guests = []) => guests.includes("own")',
]

describe('authorize', () => {
  it.each(WRAPPERS)('decides by the arguments, wrapped as %s', async (wrapper) => {
    const node = await startNode()
    const wrap: (hook: unknown) => never = compile(wrapper)
    for (const [at, source] of READING.entries()) {
      node.register(`open${at}`, () => 'ran', { authorize: wrap(compile(source)) })
      const verdictFor = (name: string) =>
        node.call(`open${at}`, name).catch(({ rpcCode }) => rpcCode)
      expect([await verdictFor('own'), await verdictFor('other')], source).toEqual(['ran', 403])
    }
  })

  it('runs once for each call', async () => {
    const node = await startNode()
    const heads = ['(call)', 'call', '({ caller })', '(call, args)', '(a, b)', '(...given)']
    let runs = 0
    for (const [at, head] of heads.entries()) {
      const authorize = compile(`${head} => count()`, () => ++runs)
      node.register(`open${at}`, () => 'ran', { authorize })
      expect(await node.call(`open${at}`, 1)).toBe('ran')
    }
    expect(runs).toBe(heads.length)
  })

  it('is refused if its second parameter has a default value', async () => {
    const node = await startNode()
    for (const source of MISTAKEN) {
      const register = () => node.register('open', () => 'ran', { authorize: compile(source) })
      expect(register, source).toThrow('Declare it as (call) or (call, args)')
    }
  })
})
