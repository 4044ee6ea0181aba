/**
 * Each kind of work as programs do it in a simulated fabric, and the ways in which it can degrade.
 */

import type { Client } from '../../../src/client.ts'
import type { Random } from '../../../src/core/base/index.ts'
import type { TestFabric } from '../../../src/testing.ts'

export type Kind = 'call' | 'message' | 'publication' | 'lock' | 'cache' | 'connection'
export type Measure = 'time' | 'failures' | 'bytes' | 'misses' | 'lost' | 'stopped' | 'surged'
export type Scope = 'all' | 'node' | 'version' | 'program'

/** The scopes in which each measure of each kind of work can degrade. */
export const DEGRADATIONS: Readonly<Record<Kind, Partial<Record<Measure, readonly Scope[]>>>> = {
  call: {
    time: ['all', 'node', 'version', 'program'],
    failures: ['all', 'node', 'version', 'program'],
    stopped: ['all', 'program'],
    surged: ['all', 'program'],
  },
  message: {
    time: ['all', 'version', 'program'],
    failures: ['all', 'version', 'program'],
    bytes: ['all', 'program'],
    stopped: ['all', 'program'],
    surged: ['all', 'program'],
  },
  publication: {
    bytes: ['all', 'program'],
    lost: ['all'],
    stopped: ['all', 'program'],
    surged: ['all', 'program'],
  },
  lock: { time: ['all', 'program'], stopped: ['all', 'program'] },
  cache: { misses: ['all', 'node'], surged: ['all'] },
  connection: { surged: ['all'] },
}

/** Nodes 0 to 2 do the work. Node 3 only answers the operator. */
export const WORKING_NODES = [0, 1, 2]

export interface Stage {
  readonly fabric: TestFabric
  readonly random: Random
  connect(node: number, program: string, release?: string): Promise<Client>
  /**
   * Returns how many times worse a measure is for one operation, and counts it if it is affected.
   * @param where Which of two or three nodes or programs does it, and whether in the new version.
   */
  factor(measure: Measure, where: Where): number
  /** Throws for a share of the operations. */
  mayFail(where: Where): void
  /** Waits for as long as the work takes. */
  work(node: number, where: Where): Promise<void>
}

export interface Where {
  readonly node?: number
  readonly program?: number
  readonly isNewVersion?: boolean
}

export interface Workload {
  /** The subject, as a problem names it. */
  readonly name: string
  /** Does one operation as one of the two programs. */
  operate(program: number): Promise<unknown>
  /** Deploys the new version, or removes the subscriber. */
  begin?(scope: Scope, measure: Measure): Promise<unknown> | undefined
}

function programs({ connect, fabric }: Stage): Promise<Client[]> {
  return fabric.settle(Promise.all([connect(0, 'shop'), connect(1, 'admin')]))
}

function payload({ factor, random }: Stage, program: number): string {
  return 'x'.repeat(600 * (0.5 + random.next()) * factor('bytes', { program }))
}

export const WORKLOADS: Readonly<Record<Kind, (stage: Stage) => Promise<Workload>>> = {
  async call(stage) {
    const { connect, fabric } = stage
    const name = 'price.quote'
    const register = (node: number, version: string): void => {
      const quote = async (program: number): Promise<void> => {
        const where = { node, program, isNewVersion: version !== '1.0.0' }
        await stage.work(node, where)
        stage.mayFail(where)
      }
      fabric.register(node, name, quote, { version })
    }
    // The callers enter at a node without the function, so that their calls are spread.
    for (const node of [1, 2]) register(node, '1.0.0')
    const callers = await fabric.settle(Promise.all([connect(0, 'shop'), connect(0, 'admin')]))
    return {
      name,
      operate: (program) => (callers[program] as Client).call(name, program),
      begin(scope) {
        if (scope !== 'version') return undefined
        fabric.unregister(1, name)
        register(1, '1.1.0')
        return undefined
      },
    }
  },

  async message(stage) {
    const { connect, fabric } = stage
    const name = 'invoices'
    const senders = await programs(stage)
    await fabric.settle((senders[0] as Client).call('queue_create', name))
    async function consume(program: number, release: string): Promise<Client> {
      const client = await connect(0, `worker-${program}`, release)
      const where = { program, isNewVersion: release !== 'r1' }
      const handle = async (): Promise<void> => {
        await stage.work(0, where)
        stage.mayFail(where)
      }
      client.consume(name, handle, { concurrency: 8, onError: () => {} })
      return client
    }
    const consumers = await fabric.settle(Promise.all([consume(0, 'r1'), consume(1, 'r1')]))
    return {
      name,
      operate: (program) => (senders[program] as Client).send(name, payload(stage, program)),
      begin: (scope) =>
        scope === 'version' ? consume(1, 'r2').then(() => consumers[1]?.close()) : undefined,
    }
  },

  async publication(stage) {
    const { connect, fabric } = stage
    const name = 'stock.changed'
    const publishers = await programs(stage)
    const reader = await fabric.settle(connect(2, 'indexer'))
    const subscription = await fabric.settle(reader.subscribe(name, () => {}))
    return {
      name,
      operate(program) {
        stage.factor('lost', { program })
        return (publishers[program] as Client).publish(name, payload(stage, program))
      },
      begin: (_scope, measure) => (measure === 'lost' ? subscription.unsubscribe() : undefined),
    }
  },

  async lock(stage) {
    const holders = await programs(stage)
    return {
      name: 'account.*',
      async operate(program) {
        const { coordination } = holders[program] as Client
        const lease = await coordination.lock(`account.${stage.random.int(1_000)}`)
        await stage.work(0, { program })
        await lease.release()
      },
    }
  },

  async cache(stage) {
    const { fabric, random } = stage
    const readers = await programs(stage)
    for (const { cache } of readers) await fabric.settle(cache.put('products:known', 1))
    return {
      name: 'products',
      operate(program) {
        const isMiss = random.next() < 0.05 * stage.factor('misses', { node: program })
        return (readers[program] as Client).cache.get(`products:${isMiss ? 'unknown' : 'known'}`)
      },
    }
  },

  async connection({ connect }) {
    return { name: 'uploader', operate: async (node) => (await connect(node, 'uploader')).close() }
  },
}
