import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { expect, it } from 'vitest'

/** A request loads the module, so only the removal of its store can make a context empty. */
const PROGRAM = `
  const { AsyncLocalStorage } = await import('node:async_hooks')
  const { createRequire } = await import('node:module')
  const url = ${JSON.stringify(new URL('./async-context.ts', import.meta.url))}
  const [user, own] = [new AsyncLocalStorage(), new AsyncLocalStorage()]
  const contexts = user.run('ada', () => createRequire(url)('./async-context.ts'))
  contexts.keptInWork(own)
  const stores = async () => (await null, [user.getStore() ?? null, own.getStore() ?? null])
  const seen = user.run('bob', () => own.run('node', () => [
    contexts.currentContext()(stores),
    contexts.detachedContext()(stores),
    contexts.withoutContext(stores),
  ]))
  console.log(JSON.stringify(await Promise.all(seen)))`

it.for(['--async-context-frame', '--no-async-context-frame'])(
  'gives work no store of the request that has loaded MPREG, with %s',
  async (option) => {
    const args = [option, '--input-type=module', '--eval', PROGRAM]
    const { stdout } = await promisify(execFile)(process.execPath, args)
    expect(JSON.parse(stdout)).toEqual([
      ['bob', 'node'],
      [null, 'node'],
      [null, null],
    ])
  },
)
