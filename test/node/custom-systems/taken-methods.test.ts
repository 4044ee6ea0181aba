import { expect, it, onTestFinished } from 'vitest'
import { createNode, type SystemDefinition } from '../../../src/index.ts'
import { freePorts } from '../../../src/tools/testing/free-ports.ts'

/**
 * The paths that are not checked. Log scopes and the table of measurements have always been
 * classes, and the rest is not exposed by the types that a system sees.
 */
const LEFT_OUT = new Set(['host.env', 'host.settings', 'host.work', 'fabric.peers.directory'])

/** Finds the methods that lose their `this` when they are detached from their object. */
function unboundIn(value: unknown, path: string, seen = new Set<unknown>()): string[] {
  const isPart = typeof value === 'object' && value !== null && !Array.isArray(value)
  if (!isPart || value instanceof Map || value instanceof Set) return []
  if (LEFT_OUT.has(path) || seen.has(value)) return []
  seen.add(value)
  const prototype = Object.getPrototypeOf(value)
  const methods = prototype === Object.prototype ? [] : Object.getOwnPropertyNames(prototype)
  const unbound = methods.filter(
    (name) =>
      name !== 'constructor' &&
      typeof Object.getOwnPropertyDescriptor(prototype, name)?.value === 'function' &&
      !Object.hasOwn(value, name),
  )
  return [
    ...unbound.map((name) => `${path}.${name}`),
    ...Object.entries(value).flatMap(([name, part]) => unboundIn(part, `${path}.${name}`, seen)),
  ]
}

it('a system may destructure methods from everything that it receives from the node', async () => {
  const unbound: string[] = []
  const taking: SystemDefinition = {
    name: 'taking',
    create(host) {
      unbound.push(...unboundIn(host, 'host'))
      return {
        api: {},
        snapshot: () => ({}),
        join(fabric) {
          unbound.push(...unboundIn(fabric, 'fabric'))
          return {}
        },
      }
    },
  }
  const [port = 0] = await freePorts(1)
  const hub = `ws://127.0.0.1:${port}`
  const node = await createNode(
    {
      host: '127.0.0.1',
      port,
      federationConfig: { federationMode: 'permissive_bridging' },
      fabricHubs: [hub],
      logLevel: 'CRITICAL',
    },
    { systems: [taking] },
  )
  onTestFinished(() => node.stop())
  await node.start()
  expect(unbound).toEqual([])
})
