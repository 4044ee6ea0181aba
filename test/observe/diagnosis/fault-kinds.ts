/** Defines how each kind of fault is injected and repaired, and what it affects. */
import type { Random } from '../../../src/core/base/index.ts'
import type { SettingsInput } from '../../../src/node/app/index.ts'
import { addQueue } from '../../support/add-queue.ts'
import type { Programs, Service, WorkQueue } from './programs.ts'
import type { Kind, Target } from './truth.ts'

/** A fault that has been injected. */
export interface Running {
  readonly target: Target
  /**
   * Additional nodes, besides those of the target, that later faults must leave alone. A fault on
   * one of them would end or hide this fault.
   */
  readonly needs?: readonly number[]
  /** A description of the fault for the timeline. */
  readonly what: string
  repair(): Promise<void> | void
  /** Called every second while the fault lasts. */
  second?(elapsed: number): Promise<void> | void
}

export interface Chance {
  readonly programs: Programs
  readonly random: Random
  /**
   * Whether a fault may hit this node. The observed node and the nodes affected by an earlier fault
   * are excluded.
   */
  isFree(index: number): boolean
}

/** The interval between the restarts of a rolling upgrade. */
export const UPGRADE_EVERY_SECONDS = 5

type Begin = (chance: Chance) => Promise<Running | undefined> | Running | undefined

function freeNode({ isFree, programs, random }: Chance): number | undefined {
  const { live } = programs.fabric
  // Prefer a node that has a queue or a function, so that its loss has an effect.
  const busy = live.filter(
    (index) =>
      isFree(index) &&
      (programs.queues.some(({ node }) => node === index) ||
        programs.services.some(({ nodes }) => nodes.includes(index))),
  )
  return random.pick(busy) ?? random.pick(live.filter(isFree))
}

/** Returns everything that the loss of these nodes may affect. */
function lossOf(
  { clusterOf, fabric, queues, services }: Programs,
  lost: readonly number[],
): Target {
  return {
    nodes: lost.map(fabric.url),
    clusters: [...new Set(lost.map(clusterOf))],
    functions: services
      .filter(({ nodes }) => nodes.some((index) => lost.includes(index)))
      .map(({ name }) => name),
    queues: queues.filter(({ at, node }) => lost.includes(node) || lost.includes(at)).map(queueId),
  }
}

const queueId = ({ cluster, name }: WorkQueue): string => `${cluster}/${name}`

function serviceFault(mode: Service['mode']): Begin {
  return ({ isFree, programs, random }) => {
    const { fabric, services } = programs
    const service = random.pick(
      services.filter((one) => one.mode === 'well' && one.nodes.every(isFree)),
    )
    if (service === undefined) return undefined
    service.mode = mode
    return {
      target: { functions: [service.name], nodes: service.nodes.map(fabric.url) },
      what: `${service.name} of ${service.nodes.map(fabric.url).join(', ')} ${mode}`,
      repair() {
        service.mode = 'well'
      },
    }
  }
}

function anyQueue({ isFree, programs, random }: Chance): WorkQueue | undefined {
  return random.pick(
    programs.queues.filter(
      (queue) => queue.mode === 'well' && isFree(queue.node) && isFree(queue.at),
    ),
  )
}

function consumerFault(mode: WorkQueue['mode']): Begin {
  return (chance) => {
    const queue = anyQueue(chance)
    if (queue === undefined) return undefined
    queue.mode = mode
    return {
      target: { queues: [queueId(queue)], nodes: [chance.programs.fabric.url(queue.node)] },
      needs: [queue.at],
      what: `the consumer of ${queueId(queue)} ${mode}`,
      async repair() {
        queue.mode = 'well'
        // Restart the consumer, because hanging handlers never finish.
        await queue.endConsumer()
        await queue.startConsumer()
      },
    }
  }
}

function diskFault(disk: 'damaged' | 'full'): Begin {
  return (chance) => {
    const { programs } = chance
    const queue = anyQueue(chance)
    const index = queue?.node ?? freeNode(chance)
    if (index === undefined) return undefined
    const machine = programs.fabric.machine(index)
    machine.disk = disk
    return {
      target: lossOf(programs, [index]),
      what: `the disk of n${index} is ${disk}`,
      async repair() {
        machine.disk = 'well'
        if (disk === 'damaged') await programs.fabric.restart(index)
      },
    }
  }
}

/**
 * Creates a fault that restarts a node with different settings, which stay in effect until the
 * repair.
 */
function settingsFault(
  settingsOf: (chance: Chance, index: number) => SettingsInput,
  what: string,
  needs: (chance: Chance, index: number) => readonly number[] = () => [],
): Begin {
  return async (chance) => {
    const { isFree, programs } = chance
    const { changed, fabric } = programs
    // Skip the first node of each cluster, because the other nodes use it as their seed.
    const index = chance.random.pick(
      fabric.live.filter(
        (one) =>
          isFree(one) &&
          fabric.live.some(
            (other) => other < one && programs.clusterOf(other) === programs.clusterOf(one),
          ),
      ),
    )
    if (index === undefined) return undefined
    async function startWith(settings: SettingsInput): Promise<void> {
      await fabric.stop(index as number)
      changed.set(index as number, settings)
      await fabric.start(index as number)
    }
    await startWith(settingsOf(chance, index))
    return {
      target: lossOf(programs, [index]),
      needs: needs(chance, index),
      what: `n${index} ${what}`,
      repair: () => startWith({}),
    }
  }
}

function otherThan(index: number, { programs }: Chance): number {
  return programs.fabric.live.find((other) => other !== index) ?? 0
}

const nothing: Begin = () => ({ target: {}, what: 'nothing happens', repair: () => {} })

export const FAULT_KINDS: Readonly<Record<Kind, Begin>> = {
  node_killed(chance) {
    const index = freeNode(chance)
    if (index === undefined) return undefined
    const { fabric } = chance.programs
    fabric.crash(index)
    return {
      target: lossOf(chance.programs, [index]),
      what: `n${index} is killed`,
      repair: () => fabric.start(index),
    }
  },
  node_frozen(chance) {
    const index = freeNode(chance)
    if (index === undefined) return undefined
    const { fabric } = chance.programs
    fabric.stall(index, 600_000)
    return {
      target: lossOf(chance.programs, [index]),
      what: `n${index} is frozen`,
      repair: () => fabric.stall(index, 1),
    }
  },
  out_of_memory(chance) {
    const index = freeNode(chance)
    if (index === undefined) return undefined
    const { fabric } = chance.programs
    const machine = fabric.machine(index)
    machine.memoryShare = 0.85
    return {
      target: lossOf(chance.programs, [index]),
      what: `n${index} uses up its memory, and ends after 25 s`,
      second(elapsed) {
        machine.memoryShare = Math.min(0.99, machine.memoryShare + 0.006)
        // Do not test for equality, because seconds may be skipped while another fault is being
        // injected.
        if (elapsed >= 25 && fabric.live.includes(index)) fabric.crash(index)
      },
      async repair() {
        machine.memoryShare = 0.1
        await fabric.restart(index)
      },
    }
  },
  cluster_cut_off({ isFree, programs, random }) {
    const { clusterOf, fabric, nodesOf } = programs
    const names = [...new Set(fabric.live.map(clusterOf))]
    const cluster = random.pick(names.filter((name) => nodesOf(name).every(isFree)))
    if (cluster === undefined || names.length < 2) return undefined
    fabric.partition(nodesOf(cluster))
    return {
      target: lossOf(programs, nodesOf(cluster)),
      what: `cluster ${cluster} is cut off`,
      repair: () => fabric.heal(),
    }
  },
  cut_one_way({ isFree, programs, random }) {
    const { clusterOf, fabric, nodesOf } = programs
    const from = random.pick(fabric.live.filter(isFree))
    if (from === undefined) return undefined
    const to = random.pick(
      nodesOf(clusterOf(from)).filter((index) => index !== from && isFree(index)),
    )
    if (to === undefined) return undefined
    fabric.cut(from, to)
    return {
      target: lossOf(programs, [from, to]),
      what: `nothing arrives from n${from} at n${to}`,
      repair: () => fabric.heal(),
    }
  },
  way_slow({ isFree, programs, random }) {
    const { clusterOf, fabric, nodesOf } = programs
    const cluster = random.pick(
      [...new Set(fabric.live.map(clusterOf))].filter((name) => nodesOf(name).every(isFree)),
    )
    if (cluster === undefined) return undefined
    const far = nodesOf(cluster)
    const near = fabric.live.filter((index) => !far.includes(index))
    function delay(ms: number): void {
      for (const a of far)
        for (const b of near)
          for (const [from, to] of [
            [a, b],
            [b, a],
          ] as const)
            fabric.conditions(from, to, { latency: ms })
    }
    delay(900)
    return {
      target: lossOf(programs, far),
      what: `the way to cluster ${cluster} is slow`,
      repair: () => delay(1),
    }
  },
  function_throws: serviceFault('throws'),
  function_blocks: serviceFault('blocks'),
  function_hangs: serviceFault('hangs'),
  consumer_throws: consumerFault('throws'),
  consumer_hangs: consumerFault('hangs'),
  async consumer_gone(chance) {
    const queue = anyQueue(chance)
    if (queue === undefined) return undefined
    await queue.endConsumer()
    return {
      target: { queues: [queueId(queue)], nodes: [chance.programs.fabric.url(queue.node)] },
      needs: [queue.at],
      what: `the consumer of ${queueId(queue)} ends`,
      repair: () => queue.startConsumer(),
    }
  },
  async consumer_missing({ isFree, programs, random }) {
    const { clusterOf, fabric } = programs
    const index = random.pick(fabric.live.filter(isFree))
    if (index === undefined) return undefined
    await addQueue(fabric.node(index), 'returns')
    const sender = await fabric.client(index)
    const end = programs.add(1, () => sender.send('returns', { no: 1 }))
    return {
      target: { queues: [`${clusterOf(index)}/returns`], nodes: [fabric.url(index)] },
      what: `queue returns of n${index} has no consumer`,
      async repair() {
        end()
        await fabric.settle(sender.call('queue_delete', 'returns'))
      },
    }
  },
  queue_made_twice(chance) {
    const { isFree, programs, random } = chance
    const { fabric, nodesOf } = programs
    const queue = anyQueue(chance)
    if (queue === undefined) return undefined
    const other = random.pick(
      nodesOf(queue.cluster).filter((index) => index !== queue.node && isFree(index)),
    )
    if (other === undefined) return undefined
    void addQueue(fabric.node(other), queue.name)
    return {
      target: {
        queues: [queueId(queue)],
        nodes: [queue.node, other].map(fabric.url),
      },
      what: `n${other} makes a second queue ${queueId(queue)}, beside that of n${queue.node}`,
      async repair() {
        const client = await fabric.client(queue.node)
        await fabric.settle(client.call('queue_merge', queue.name))
      },
    }
  },
  token_wrong: settingsFault(
    () => ({
      peerAuthToken: 'an-old-token-of-this-node',
      peerAuthTokens: { fabric: 'an-old-token-of-this-node' },
    }),
    'starts with a wrong token',
  ),
  certificate_ending(chance) {
    const index = freeNode(chance)
    if (index === undefined) return undefined
    const { fabric } = chance.programs
    const days = 1 + chance.random.int(28)
    const machine = fabric.machine(index)
    machine.certificateEndsAt = fabric.env(index).clock.wall() + days * 86_400
    return {
      target: { nodes: [fabric.url(index)] },
      what: `the certificate of n${index} ends in ${days} days`,
      repair() {
        machine.certificateEndsAt = undefined
      },
    }
  },
  name_shared: settingsFault(
    (chance, index) => ({ name: `n${otherThan(index, chance)}` }),
    'starts with the name of another node',
    (chance, index) => [otherThan(index, chance)],
  ),
  storage_fails: diskFault('damaged'),
  disk_full: diskFault('full'),
  clock_off(chance) {
    const index = freeNode(chance)
    if (index === undefined) return undefined
    const { fabric } = chance.programs
    const seconds = (chance.random.next() < 0.5 ? -1 : 1) * (40 + chance.random.int(300))
    fabric.skew(index, seconds)
    return {
      target: { nodes: [fabric.url(index)] },
      what: `the clock of n${index} is ${seconds} s off`,
      repair: () => fabric.skew(index, -seconds),
    }
  },
  async version_missing({ isFree, programs, random }) {
    const { fabric, services } = programs
    const service = random.pick(services.filter(({ nodes }) => nodes.every(isFree)))
    const index = random.pick(fabric.live.filter(isFree))
    if (service === undefined || index === undefined) return undefined
    const { name } = service
    const caller = await fabric.client(index)
    const end = programs.add(1, () => caller.callWith({ versionConstraint: '>=7.0.0' }, name, 1))
    return {
      target: { functions: [name] },
      needs: [index, ...service.nodes],
      what: `a program of n${index} asks for version 7 of ${name}`,
      repair: end,
    }
  },
  async group_without_majority({ isFree, programs }) {
    const { fabric, group } = programs
    const left = group.filter(isFree).slice(0, 2)
    if (left.length < 2) return undefined
    for (const index of left) await fabric.stop(index)
    return {
      target: lossOf(programs, left),
      what: `${left.map((index) => `n${index}`).join(' and ')} are stopped, and one member is left`,
      async repair() {
        for (const index of left) await fabric.start(index)
      },
    }
  },
  rolling_upgrade({ isFree, programs }) {
    const { fabric } = programs
    const waiting = fabric.live.filter(isFree)
    return {
      target: {},
      what: 'one node after another is stopped and started again',
      async second(elapsed) {
        if (elapsed % UPGRADE_EVERY_SECONDS !== 0) return
        const index = waiting.shift()
        if (index === undefined) return
        await fabric.stop(index)
        await fabric.advance(1_500)
        await fabric.start(index)
      },
      repair: () => {},
    }
  },
  nothing,
}
