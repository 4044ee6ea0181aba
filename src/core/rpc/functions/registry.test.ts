import { expect, it } from 'vitest'
import { parseVersion, silentLog } from '../../base/index.ts'
import { type RegisteredFunction, Registry, type RegistryDeps } from './registry.ts'

const fn = (name: string): RegisteredFunction => {
  const versionText = '1.0.0'
  return { name, functionId: name, versionText, version: parseVersion(versionText) } as never
}

it('a full registry refuses a function until another one is removed', () => {
  const registry = new Registry({
    ...{ nodeId: () => 'ws://a', clusterId: 'a', log: silentLog },
    full: () => (registry.size < 2 ? undefined : 'two are enough'),
  } as unknown as RegistryDeps)
  registry.add(fn('a'))
  registry.add(fn('b'))
  expect(() => registry.add(fn('c'))).toThrow("'c' cannot be registered: two are enough")
  registry.remove('a')
  registry.add(fn('c'))
  expect(registry.size).toBe(2)
})
