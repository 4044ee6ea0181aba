import { InvalidOptionError } from '../../core/wire/index.ts'

/** These would seem to work, but would reach only one instance of a serverless application. */
const OF_FABRIC: readonly PropertyKey[] = [
  'anywhere',
  'attach',
  'cache',
  'coordination',
  'presence',
  'publish',
  'queues',
  'subscribe',
  'users',
  'watchPresence',
]

/** Refuses the members that a serverless application lacks, on its host and under `next dev`. */
export function withoutFabric<N extends object>(node: N): N {
  return new Proxy(node, {
    get(_, key, self: unknown) {
      if (key === 'untyped') return self
      if (key === 'scope')
        throw new InvalidOptionError(
          'node.scope is not available with the option serverless: define your work in setup, whose node is a scope already',
        )
      if (OF_FABRIC.includes(key))
        throw new InvalidOptionError(
          `node.${String(key)} needs a fabric, and with the option serverless the application has only the database: use jobs, workflows and their output, or connect to a node with mpreg/client`,
        )
      return Reflect.get(node, key)
    },
  })
}
