/**
 * Three applications, each connected to its own node, create the same queue at the same moment,
 * send to it and consume from it, while their nodes are killed and restarted. A message is resent
 * with the same id until it is accepted.
 *
 *     node test/jobs/queue/one-name-kills.ts [ROUNDS] [FABRICS]
 *
 * This command prints what happened to the messages. A round covers one queue, from its creation
 * until it is empty. Several rounds start at random moments in the same fabric, so that each kill
 * hits queues at every stage. A round counts only if a node was killed during it. After a failed
 * round, its fabric is stopped and its directory is kept.
 *
 * A redelivery is correct if no acknowledgement of the message was confirmed, and it is only
 * counted. A redelivery after a confirmed acknowledgement is an error: the queue has either lost
 * the acknowledgement or accepted a resent message twice. The payload holds the number of the send
 * attempt, which distinguishes the two cases. Because a reply that carries messages may be delayed,
 * the second acknowledgement decides: the queue confirms it only if it really held the message
 * again.
 */
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type Client, connect } from '../../../src/client-node.ts'
import type { SettingsInput } from '../../../src/node/app/index.ts'
import { freePorts } from '../../../src/tools/testing/index.ts'
import {
  createProcessFabric,
  PROCESS_NODE,
  type ProcessFabric,
} from '../../cluster/fabric/process-fabric.ts'
import { bundle } from './bundle.ts'

export interface KillsVerdict {
  rounds: number
  kills: number
  accepted: number
  acknowledged: number
  /** The number of redeliveries of messages whose acknowledgement had not been confirmed. */
  redelivered: number
  wrongRounds: number
  readonly wrong: string[]
}

interface Received {
  readonly message_id: string
  readonly attempt: number
  /** The number of the send attempt that produced this message. */
  readonly payload: number
}

interface ListedPlace {
  readonly node_id: string
  readonly away: boolean
}

const NODES = [0, 1, 2]
const MESSAGES = 20
/** The number of rounds that run concurrently and are hit by the same kills. */
const ROUNDS_AT_ONCE = 5
/**
 * Concurrent rounds start, and each kill happens, at a random moment within this time. That is
 * while queues are being created, merged and used.
 */
const KILL_MS_MAX = 3_000
/**
 * The time within which a node is killed if only one round runs. An idle machine completes a whole
 * round in this time.
 */
const ONLY_KILL_MS_MAX = 500
/** The timeout for a round that hangs. It is much longer than any round takes on a busy machine. */
const ROUND_MS_MAX = 600_000
const OPTIONS = { max_retries: 1_000, default_visibility_timeout_seconds: 5 }
const RETRY_MS = 200
/** The maximum number of kills while one group of rounds runs, so that the rounds can finish. */
const KILLS_MAX = 3

interface KillsOptions {
  /** The number of fabrics that run rounds in parallel. The default is 1. */
  readonly fabrics?: number
  /**
   * The maximum number of kills for the rounds that run concurrently in a fabric. The default is 3.
   */
  readonly killsMax?: number
  readonly onRound?: (verdict: KillsVerdict, events: readonly string[]) => void
}

const pause = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms))

/** Three nodes, each with one client application. */
class KilledFabric {
  readonly directory: string
  readonly #fabric: ProcessFabric
  readonly #ports: readonly number[]
  readonly #clients: Client[] = []
  readonly #rounds = new Set<Round>()

  private constructor(directory: string, program: string, ports: readonly number[]) {
    this.directory = directory
    this.#ports = ports
    mkdirSync(directory)
    this.#fabric = createProcessFabric(
      { clusterId: `names-${ports[0]}`, enableDefaultQueue: true },
      program,
    )
  }

  static async start(directory: string, program: string): Promise<KilledFabric> {
    const ports = await freePorts(NODES.length)
    const fabric = new KilledFabric(directory, program, ports)
    for (const client of await Promise.all(
      NODES.map(async (index) => connect(await fabric.#startNode(index))),
    ))
      fabric.#clients.push(client)
    return fabric
  }

  get clients(): readonly Client[] {
    return this.#clients
  }

  /** Runs a round, starting it after a random delay of up to `beginMsMax`. */
  async run(round: Round, beginMsMax: number): Promise<void> {
    await pause(Math.random() * beginMsMax)
    this.#rounds.add(round)
    await round.run()
    this.#rounds.delete(round)
  }

  /**
   * Kills and restarts one node at a time at random moments, until all rounds have finished or
   * `killsMax` is reached.
   */
  async killWhile(running: Promise<unknown>, killsMax: number, killMsMax: number): Promise<number> {
    let isOver = false
    const over = running.finally(() => {
      isOver = true
    })
    let kills = 0
    while (kills < killsMax) {
      await Promise.race([over, pause(Math.random() * killMsMax)])
      if (isOver) break
      const index = Math.floor(Math.random() * NODES.length)
      for (const round of this.#rounds) round.noteKill(index)
      await this.#fabric.kill(`${index}`, 'SIGKILL')
      await this.#startNode(index)
      for (const round of this.#rounds) round.note(`node ${index} is back`)
      kills++
    }
    await over
    return kills
  }

  async stop(): Promise<void> {
    await Promise.all(this.#clients.map((client) => client.close()))
    await this.#fabric.stop()
  }

  async #startNode(index: number): Promise<string> {
    const settings: SettingsInput = {
      port: this.#ports[index] as number,
      peers: this.#ports
        .filter((_, other) => other !== index)
        .map((port) => `ws://127.0.0.1:${port}`),
      persistenceConfig: { mode: 'sqlite', dataDir: join(this.directory, `${index}`) },
    }
    return (await this.#fabric.start(`${index}`, settings)).url
  }
}

/** One round, which covers a queue from its creation until it is empty. */
class Round {
  readonly accepted = new Set<string>()
  readonly acknowledged = new Map<string, number>()
  readonly wrong: string[] = []
  /** The timeline of events, for the report of a failed round. */
  readonly events: string[] = []
  kills = 0
  redelivered = 0
  readonly #fabric: KilledFabric
  readonly #queue: string
  readonly #delivered = new Set<string>()
  readonly #startedMs = performance.now()
  #isOver = false

  constructor(fabric: KilledFabric, queue: string) {
    this.#fabric = fabric
    this.#queue = queue
  }

  async run(): Promise<void> {
    const { clients } = this.#fabric
    const consumers = clients.map((client, index) => this.#consume(client, index))
    const senders = Promise.all(clients.map((client, index) => this.#send(client, index)))
    const endMs = performance.now() + ROUND_MS_MAX
    const tooLate = Promise.withResolvers<void>()
    const timer = setTimeout(tooLate.resolve, ROUND_MS_MAX)
    await Promise.race([senders, tooLate.promise])
    clearTimeout(timer)
    this.note('sending has ended')
    // The queue must become empty, because an acknowledgement takes effect even if its reply was
    // lost.
    let left = await this.#left()
    while (left !== undefined && performance.now() < endMs) {
      await pause(RETRY_MS)
      left = await this.#left()
    }
    this.note('the queue is empty')
    this.#isOver = true
    await Promise.all([...consumers, senders])
    if (left !== undefined) this.wrong.push(left)
    if (this.accepted.size < NODES.length * MESSAGES)
      this.wrong.push(`only ${this.accepted.size} messages were accepted`)
  }

  noteKill(node: number): void {
    this.kills++
    this.note(`node ${node} is killed`)
  }

  note(event: string): void {
    this.events.push(`${Math.round(performance.now() - this.#startedMs)} ms: ${event}`)
  }

  async #until(run: () => Promise<unknown>): Promise<void> {
    while (!this.#isOver) {
      const isDone = await run().then(
        () => true,
        () => false,
      )
      if (isDone) return
      await pause(RETRY_MS)
    }
  }

  async #send(client: Client, index: number): Promise<void> {
    const queue = this.#queue
    await this.#until(() => client.call('queue_create', queue, OPTIONS))
    this.note(`program ${index} has its queue`)
    for (let n = 0; n < MESSAGES; n++) {
      const id = `${queue}/${index}/${n}`
      let sending = 0
      await this.#until(() => client.send(queue, sending++, { messageId: id }))
      if (!this.#isOver) this.accepted.add(id)
      if (sending > 1) this.note(`${id} was accepted at sending ${sending - 1}`)
    }
    this.note(`program ${index} has sent all`)
  }

  async #consume(client: Client, index: number): Promise<void> {
    // Each consumer has its own id, so that a late acknowledgement cannot apply to a delivery to
    // another consumer.
    const worker = `worker-${index}`
    while (!this.#isOver) {
      const messages = (await client
        .call('queue_receive', this.#queue, 10, 2, worker)
        .catch(() => pause(RETRY_MS).then(() => []))) as Received[]
      for (const { message_id: id } of messages) {
        if (this.#delivered.has(id) && !this.acknowledged.has(id)) this.redelivered++
        this.#delivered.add(id)
      }
      await Promise.all(messages.map((message) => this.#acknowledge(client, worker, message)))
    }
  }

  async #acknowledge(
    client: Client,
    worker: string,
    { attempt, message_id: id, payload }: Received,
  ): Promise<void> {
    const answer = (await client
      .call('queue_ack', this.#queue, id, worker, attempt)
      .catch((error: unknown) => {
        this.note(`${worker} has no answer on ${id}, attempt ${attempt}: ${error}`)
        return { acknowledged: false }
      })) as { acknowledged: boolean }
    if (!answer.acknowledged) return
    const before = this.acknowledged.get(id)
    this.acknowledged.set(id, payload)
    if (before === undefined) return
    const fault = before === payload ? 'came again after its acknowledgement' : 'was accepted twice'
    const what = `${id} ${fault}: sending ${payload}, attempt ${attempt} to ${worker}, after sending ${before}`
    this.wrong.push(what)
    this.note(what)
  }

  /**
   * Describes what is wrong with the final state, if anything. All nodes must list the same single
   * queue, and it must be empty.
   */
  async #left(): Promise<string | undefined> {
    const { clients } = this.#fabric
    const listed = await Promise.all(
      clients.map(
        (client) =>
          client.call('queue_list', this.#queue).catch(() => []) as Promise<ListedPlace[]>,
      ),
    )
    const places = listed.map((queues) => queues.map(({ node_id }) => node_id).join('+'))
    if (places[0] === '' || new Set(places).size > 1 || places[0]?.includes('+') === true)
      return `the nodes list it at ${places.join(', ')}`
    const info = (await clients[0]?.call('queue_info', this.#queue).catch(() => undefined)) as
      | { statistics: Record<string, number> }
      | undefined
    if (info === undefined) return 'it cannot be asked'
    const { current_in_flight_count, current_queue_size, dead_letters } = info.statistics
    if (current_in_flight_count || current_queue_size || dead_letters)
      return `${current_queue_size} wait, ${current_in_flight_count} are in flight, ${dead_letters} are dead`
    // Missing messages may still be in transit from a queue that is being merged, which no list
    // shows.
    const missing = [...this.accepted].filter((id) => !this.#delivered.has(id))
    return missing.length > 0 ? `accepted and never delivered: ${missing.join(', ')}` : undefined
  }
}

/** @param rounds The minimum number of rounds. */
export async function killNodesOfQueues(
  rounds: number,
  { fabrics = 1, killsMax = KILLS_MAX, onRound = () => {} }: KillsOptions = {},
): Promise<KillsVerdict> {
  const directory = mkdtempSync(join(tmpdir(), 'mpreg-names-'))
  // `npm test` has already bundled the sources for all processes that tests start.
  const program = process.env.SOURCES_BUNDLE
    ? PROCESS_NODE
    : await bundle(PROCESS_NODE, join(directory, 'code'))
  // Restarted nodes load their code from the compile cache.
  process.env.NODE_COMPILE_CACHE ??= join(directory, 'compiled')
  const verdict: KillsVerdict = {
    rounds: 0,
    kills: 0,
    accepted: 0,
    acknowledged: 0,
    redelivered: 0,
    wrongRounds: 0,
    wrong: [],
  }
  let begun = 0

  async function runRound(fabric: KilledFabric, beginMsMax: number): Promise<boolean> {
    const queue = `orders-${begun++}`
    const round = new Round(fabric, queue)
    await fabric.run(round, beginMsMax)
    if (round.kills > 0) verdict.rounds++
    verdict.accepted += round.accepted.size
    verdict.acknowledged += round.acknowledged.size
    verdict.redelivered += round.redelivered
    const isRight = round.wrong.length === 0
    if (!isRight) verdict.wrongRounds++
    verdict.wrong.push(...round.wrong.map((what) => `${queue} in ${fabric.directory}: ${what}`))
    onRound(verdict, round.events)
    return isRight
  }

  async function runSome(fabric: KilledFabric): Promise<boolean> {
    const count = Math.min(ROUNDS_AT_ONCE, rounds - verdict.rounds)
    const [beginMsMax, killMsMax] = count === 1 ? [0, ONLY_KILL_MS_MAX] : [KILL_MS_MAX, KILL_MS_MAX]
    const running = Promise.all(Array.from({ length: count }, () => runRound(fabric, beginMsMax)))
    const kills = await fabric.killWhile(running, killsMax, killMsMax)
    verdict.kills += kills
    return (await running).every(Boolean)
  }

  /**
   * Runs rounds until there are enough. After a failed round, the fabric is replaced by a new one.
   */
  async function runFabrics(place: number): Promise<void> {
    for (let n = 0; verdict.rounds < rounds; n++) {
      const fabric = await KilledFabric.start(join(directory, `fabric-${place}-${n}`), program)
      let isRight = true
      try {
        while (isRight && verdict.rounds < rounds) isRight = await runSome(fabric)
      } finally {
        await fabric.stop()
      }
      if (isRight) rmSync(fabric.directory, { recursive: true, force: true })
    }
  }

  await Promise.all(Array.from({ length: fabrics }, (_, place) => runFabrics(place)))
  if (verdict.wrong.length === 0) rmSync(directory, { recursive: true, force: true })
  return verdict
}

if (process.argv[1] === import.meta.filename) {
  const [rounds, fabrics] = [Number(process.argv[2] ?? 200), Number(process.argv[3] ?? 4)]
  const startedMs = performance.now()
  const line = (now: KillsVerdict) =>
    `${now.rounds} rounds, ${now.kills} kills: ${now.accepted} messages accepted, ${now.acknowledged} acknowledged, ${now.redelivered} delivered again without that, ${now.wrongRounds} rounds wrong, ${Math.round((performance.now() - startedMs) / 1000)} s`
  let named = 0
  const onRound = (now: KillsVerdict, events: readonly string[]) => {
    const wrong = now.wrong.slice(named)
    named = now.wrong.length
    if (wrong.length > 0 || process.env.MPREG_TEST_EVENTS !== undefined)
      console.log([...wrong, ...events.map((event) => `  ${event}`)].join('\n'))
    if (now.rounds % 10 === 0) console.log(line(now))
  }
  const verdict = await killNodesOfQueues(rounds, { fabrics, onRound })
  console.log(line(verdict))
  process.exitCode = verdict.wrong.length === 0 ? 0 : 1
}
