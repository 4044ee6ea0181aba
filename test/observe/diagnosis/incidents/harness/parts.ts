/** The building blocks that several scripts share. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { NodePlan, ProgramPlan, Role } from './scenario.ts'

export const REPLICAS = ['api-1', 'api-2', 'api-3'] as const
export const NEW_RELEASE = '1.1.0'
/** A node finishes its calls before it stops only with this setting. */
export const GRACEFUL = { drainSeconds: 30 } as const

/** Returns a front node, which stays up, and three replicas with the same plan. */
export function frontAndReplicas(plan: NodePlan): Record<string, NodePlan> {
  return { 'web-1': {}, ...Object.fromEntries(REPLICAS.map((name) => [name, plan])) }
}

/** Stands for work that takes about this long, without using the processor. */
export function work(ms: number): Promise<void> {
  return sleep(ms * (0.8 + 0.4 * Math.random()))
}

/** Calls a function with rising numbers. The series has the name of the function. */
export function caller(fun: string, perSecond: number, node = 'web-1'): ProgramPlan {
  return {
    async run(role) {
      const client = await role.connect(node)
      role.repeat(fun, perSecond, (no) => client.call(fun, no))
    },
  }
}

/** The payload of the messages that `sender` and `publisher` produce. */
export interface Numbered {
  readonly no: number
  readonly sentAtMs: number
}

/** Sends numbered messages to a queue, as the series `sent`. */
export function sender(queue: string, perSecond: number, node = 'web-1'): ProgramPlan {
  return {
    async run(role) {
      const client = await role.connect(node)
      role.repeat('sent', perSecond, (no) => client.send(queue, { no, sentAtMs: Date.now() }))
    },
  }
}

/** Publishes numbered messages, as the series `published`. */
export function publisher(topic: string, perSecond: number, node = 'web-1'): ProgramPlan {
  return {
    async run(role) {
      const client = await role.connect(node)
      role.repeat('published', perSecond, (no) =>
        client.publish(topic, { no, sentAtMs: Date.now() }),
      )
    },
  }
}

/** Counts the messages of a topic, as the series `received`. */
export function subscriber(topic: string, node: string): ProgramPlan {
  return {
    async run(role) {
      const client = await role.connect(node)
      await client.subscribe(topic, () => role.record('received'))
    },
  }
}

/** Returns a function that takes each arriving number, and counts the skipped ones as `lost`. */
export function lossCounter(role: Role): (no: number) => void {
  let highest: number | undefined
  return (no) => {
    if (highest !== undefined && no > highest + 1) role.record('lost', no - highest - 1)
    highest = Math.max(no, highest ?? no)
  }
}
