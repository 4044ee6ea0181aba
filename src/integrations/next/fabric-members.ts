import { InvalidOptionError } from '../../core/wire/index.ts'
import type { Node } from '../../node/app/index.ts'

/** These would seem to work, but would reach only one instance of a serverless application. */
const OF_FABRIC: readonly PropertyKey[] = [
  'attach',
  'cache',
  'coordination',
  'presence',
  'publish',
  'publishAndWait',
  'queues',
  'subscribe',
  'users',
  'watchPresence',
]

/** Refuses the members that a serverless application lacks, on its host and under `next dev`. */
export function withoutFabric<N extends Pick<Node, 'anywhere'>>(node: N): N {
  return new Proxy(node, {
    get(_, key, self: unknown) {
      if (key === 'untyped') return self
      if (key === 'scope')
        throw new InvalidOptionError(
          'node.scope is not available with the option serverless: define your work in setup, whose node is a scope already',
        )
      if (OF_FABRIC.includes(key)) throw needsFabric(String(key))
      if (key !== 'anywhere') return Reflect.get(node, key)
      const { queues } = node.anywhere
      const { schedule, unschedule } = queues
      return only('anywhere', {
        queues: only('anywhere.queues', {
          schedule: schedule.bind(queues),
          unschedule: unschedule.bind(queues),
        }),
      })
    },
  })
}

/** Refuses all other members, except those that `await` and `console.log` look for. */
function only(path: string, members: object): object {
  return new Proxy(members, {
    get(_, key) {
      if (key in members || key === 'then' || typeof key === 'symbol')
        return Reflect.get(members, key)
      throw needsFabric(`${path}.${key}`)
    },
  })
}

function needsFabric(member: string): InvalidOptionError {
  return new InvalidOptionError(
    `node.${member} needs a fabric, and with the option serverless the application has only the database: use jobs, workflows and their output, or connect to a node with mpreg/client`,
  )
}
