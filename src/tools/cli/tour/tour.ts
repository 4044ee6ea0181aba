/**
 * The `npm start` tour. It starts the nodes, shows through one client how they work together, and
 * ends with commands for the user to try. Everything is printed to standard output.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { createColors } from 'picocolors'
import {
  type Client,
  type CommandInit,
  CommandNotFoundError,
  connect,
  type MpregError,
} from '../../../client-node.ts'
import type { RouteTrace } from '../../../node/app/index.ts'
import { answerFailure, bodyOf } from '../monitoring/answers.ts'
import { MonitorClient } from '../monitoring/client.ts'
import { COMMAND_PROGRAM } from '../options/command-program.ts'
import { listAt, textAt } from '../output/json-value.ts'
import { printable } from '../output/lines.ts'
import { isDecorated } from '../output/outcome.ts'
import { explanationLines } from '../output/rpc-failure.ts'
import { printEndpoint } from '../server.ts'
import { traceText } from '../traces/trace-text.ts'
import type { TourChapter } from './chapter.ts'
import { TOUR_NODES, TOUR_ROLES, type TourNode } from './clusters.ts'
import type { TourFabric } from './fabric.ts'

const colors = createColors(isDecorated(process.stdout))
/** Width of the left column, which shows the call. */
const WHAT_WIDTH = 36
/**
 * The timeout for the fabric to converge. That normally takes a second or two, but longer on a busy
 * machine.
 */
const CONVERGENCE_TIMEOUT_MS = 120_000
const POLL_INTERVAL_MS = 50
const LOG_SCOPE = 'fabric.router'
const RUN_ID = 'order-7'

export class Tour {
  readonly #fabric: TourFabric
  /** The chapters about systems, which follow those about the fabric itself. */
  readonly #systems: readonly TourChapter[]
  /** Aborts the tour between steps. */
  readonly #signal: AbortSignal
  #chapters = 0
  /** The monitoring URL of the first node. */
  #frontMonitoring: string | null = null

  constructor(fabric: TourFabric, systems: readonly TourChapter[], signal: AbortSignal) {
    this.#fabric = fabric
    this.#systems = systems
    this.#signal = signal
  }

  /** Resolves with the addresses of the first node, which stays up. */
  async run(): Promise<{ readonly url: string; readonly monitoringUrl: string | null }> {
    const url = await this.#startNodes()
    await using client = await this.#connect('front')
    await this.#waitForDiscovery(client)
    await this.#callFunctions(client)
    await this.#runGraph(client)
    await this.#callMissingFunctions(client)
    await this.#traceFailure(client)
    await this.#followTopic(client)
    await this.#crossClusters(client)
    await this.#switchOnLogScope(client)
    await this.#startRun()
    await this.#loseTwoNodes(client)
    await this.#finishRun()
    for (const { show, title } of this.#systems) {
      this.#chapter(title)
      await show(client, answer)
    }
    heading('Your turn')
    say(`The nodes stay up until Ctrl-C. In another terminal (any node will do):

  export MPREG_URL=${url}
  bin/mpreg client list-peers --format table
  bin/mpreg client call add 2 40
  bin/mpreg client call shop.price fig --version-constraint '<2'
  bin/mpreg client call train resnet --locs gpu-7   # fails, and says why
  bin/mpreg client call primes 5000000
  bin/mpreg client call route.to gamma
  bin/mpreg client call rpc_list '{"namespace":"shop"}'
  bin/mpreg client publish orders.eu.created '{"order":3}' --url ${this.#fabric.urlOf('shop')}
  bin/mpreg client subscribe 'orders.#' --backlog 600 --count 2
  bin/mpreg queue send orders '{"order":5}'
  bin/mpreg queue receive orders --max 10
  bin/mpreg workflow show fulfil ${RUN_ID} --url ${this.#fabric.urlOf('depot')}
${this.#systems.flatMap(({ commands }) => commands.map((command) => `  bin/mpreg ${command}`)).join('\n')}

  export MPREG_MONITORING_URL=${this.#frontMonitoring}
  export MPREG_MONITORING_TOKEN=${this.#fabric.token}
  bin/mpreg dashboard
  bin/mpreg doctor            # also lists the calls that failed on purpose
  bin/mpreg top --once
  bin/mpreg explain function train
  bin/mpreg monitor status

The page Troubleshooting, docs/operate/troubleshooting.md, shows how to collect evidence by hand. It has these commands:

  bin/mpreg trace list --failed
  bin/mpreg tap checkout
  bin/mpreg logs --follow --scope ${LOG_SCOPE}
  bin/mpreg monitor log --scope ${LOG_SCOPE} --for 10m
  bin/mpreg monitor log-lines`)
    return { url, monitoringUrl: this.#frontMonitoring }
  }

  async #startNodes(): Promise<string> {
    heading('Five nodes in three clusters. Each is a process that joins through one other node')
    for (const name of TOUR_NODES) {
      this.#signal.throwIfAborted()
      const { monitoringUrl, url } = await this.#fabric.start(name)
      if (name === 'front') {
        printEndpoint({ url, monitoringUrl })
        this.#frontMonitoring = monitoringUrl
        say(`Dashboard: ${monitoringUrl}/ui/`)
      }
      const { cluster, hasQueues, hasSystems, resources, service } = TOUR_ROLES[name]
      const features = [
        `service ${service}`,
        hasSystems && `has ${this.#systems.map(({ has }) => has).join(', ')}`,
        hasQueues && 'has queues and workflows, on disk',
        resources.length > 0 && `owns ${resources.join(', ')}`,
      ].filter(Boolean)
      const more = features.map((feature) => `  ${feature}`).join('')
      say(`  ${cluster.padEnd(5)}  ${name.padEnd(5)}  ${url}${colors.dim(more)}`)
    }
    return this.#fabric.urlOf('front')
  }

  async #waitForDiscovery(client: Client): Promise<void> {
    const started = performance.now()
    await this.#until(
      'all nodes known',
      async () => (await peersOf(client)).length === TOUR_NODES.length - 1,
    )
    await this.#until(
      'all functions known',
      async () => (await knows(client, 'forecast')) && (await knows(client, 'add')),
    )
    say('  bridges: alpha - beta - gamma; none between alpha and gamma')
    say(
      `  front knows the other four nodes and their functions after ${Math.round(performance.now() - started)} ms`,
    )
  }

  async #callFunctions(client: Client): Promise<void> {
    this.#chapter('Call a function by name. Name the resource it needs, not the machine')
    answer('add(2, 3)', await client.call('add', 2, 3))
    answer('shop.price("fig")', await client.call('shop.price', 'fig'))
    answer(
      'shop.price("fig"), version <2',
      await client.callWith({ versionConstraint: '<2' }, 'shop.price', 'fig'),
    )
    answer('train("resnet"), needs gpu-0', await train(client))
    answer('primes(2000000), in a worker', await client.call('primes', 2_000_000))
  }

  async #runGraph(client: Client): Promise<void> {
    const cmds = [
      { name: 'price', fun: 'shop.price', args: ['fig'] },
      { name: 'stock', fun: 'stock.of', args: ['fig'] },
      { name: 'plan', fun: 'forecast', args: ['fig', 'stock.count'], locs: ['gpu-0'] },
      { name: 'bill', fun: 'till.total', args: ['price.amount', 'plan.order'] },
    ] satisfies CommandInit[]
    this.#chapter(
      'Send several calls at once. An argument that names another call is replaced by its result',
    )
    for (const { args, fun, name } of cmds)
      say(`  ${name.padEnd(5)} = ${fun}(${args.map(show).join(', ')})`)
    const { executionSummary, intermediateResults } = await client.requestFull(cmds, {
      returnIntermediateResults: true,
      includeExecutionSummary: true,
    })
    for (const [level, { level_results }] of intermediateResults.entries())
      answer(`level ${level + 1}`, level_results)
    say(
      `  ${show(executionSummary?.parallel_commands_executed)} commands on shop, gpu-0 and till, one request, ${shortMs(executionSummary?.total_execution_time_ms)} ms`,
    )
  }

  async #callMissingFunctions(client: Client): Promise<void> {
    this.#chapter('Call a function that does not exist, and read why it failed')
    await refused(
      'train("resnet") >=2, on gpu-7',
      client.callWith({ locs: ['gpu-7'], versionConstraint: '>=2' }, 'train', 'resnet'),
    )
    await refused('trian("resnet")', client.call('trian', 'resnet'))
  }

  async #traceFailure(client: Client): Promise<void> {
    if (this.#frontMonitoring === null) return
    this.#chapter('Make a call that fails on another node, and follow the id on its error')
    const { traceId } = (await client
      .call('gift.wrap', 'plum')
      .catch((error) => error)) as MpregError
    answer('gift.wrap("plum"), error.traceId', traceId)
    const trace = await bodyOf(
      this.#monitor(this.#frontMonitoring),
      `/mgmt/v1/timelines/${traceId}`,
    )
    say(`\n  $ bin/mpreg trace show ${traceId}`)
    say(traceText(trace as Parameters<typeof traceText>[0]).replace(/^(?=.)/gm, '  '))
  }

  async #followTopic(client: Client): Promise<void> {
    this.#chapter('Subscribe on one node, publish on another')
    await using elsewhere = await this.#connect('depot')
    const messages = client.messages('orders.*.created', { backlogSeconds: 0 })
    const first = messages.next()
    // The subscription must reach the other node first, so publish until a message arrives.
    let published = 0
    const publish = () =>
      void elsewhere
        .publish('orders.eu.created', { order: ++published, item: 'fig' })
        .catch(() => {})
    const publishing = setInterval(publish, POLL_INTERVAL_MS)
    const { value } = await first.finally(() => clearInterval(publishing))
    answer(`front receives ${value.topic}`, value.payload)
    say('  published on depot, by a client that does not know front')
    await messages.return?.()
  }

  async #crossClusters(client: Client): Promise<void> {
    this.#chapter(
      'Call into a cluster that is reachable only through another one, and show the route',
    )
    answer('train("resnet"), from alpha', await train(client))
    await this.#until(
      'a route to gamma',
      async () => (await forwardingPlanTo(client, 'gamma')).reason === 'ok',
    )
    sayRoute(await routeTo(client, 'gamma'))
  }

  async #switchOnLogScope(client: Client): Promise<void> {
    if (this.#frontMonitoring === null) return
    this.#chapter(`Turn on the log scope ${LOG_SCOPE} of a running node, and see where a call goes`)
    const monitor = this.#monitor(this.#frontMonitoring)
    const switched = await monitor.postJson('/log', { debug_scopes: [LOG_SCOPE] })
    if (switched.status !== 200) throw answerFailure(switched)
    answer('train("resnet")', await train(client))
    await monitor.postJson('/log', { debug_scopes: [] })
    for (const line of listAt(await bodyOf(monitor, `/log/lines?scope=${LOG_SCOPE}`), 'lines')) {
      const message = textAt(line, 'message') ?? ''
      if (message.includes('train')) say(`    ${LOG_SCOPE}: ${printable(message)}`)
    }
  }

  async #startRun(): Promise<void> {
    this.#chapter('Start a workflow on depot. It stores each step, and then waits for a signal')
    await using client = await this.#connect('depot')
    await client.workflows.start('fulfil', 'fig', { id: RUN_ID })
    await this.#until('the run waits', async () => (await runState(client)) === 'suspended')
    answer('fulfil("fig"), after step charge', await runState(client))
  }

  async #finishRun(): Promise<void> {
    this.#chapter('Finish the run that was open when depot was killed. It does not charge again')
    await using client = await this.#connect('depot')
    const run = client.workflows.get('fulfil', RUN_ID)
    await run.signal('collected', 'Ada')
    answer('signal("collected", "Ada")', await run.result())
  }

  async #loseTwoNodes(client: Client): Promise<void> {
    this.#chapter(
      'Kill one node, stop another, and keep calling. An order waits on the killed node',
    )
    await client.call('queue_create', 'orders', {}, TOUR_ROLES.depot.cluster)
    await sendOrder(client, { order: 3, item: 'pear' })
    const load = callWithoutEnd(client)
    try {
      await sleep(500)
      const killed = this.#fabric.urlOf('depot')
      const killing = performance.now()
      await this.#fabric.kill('depot')
      await this.#until(
        'depot gone from the list',
        async () => !(await peersOf(client)).includes(killed),
      )
      say(
        `  depot killed (SIGKILL): front removed it from its list after ${Math.round(performance.now() - killing)} ms`,
      )
      answer('train("resnet"), through till', await train(client))
      const left = this.#fabric.urlOf('till')
      const leaving = performance.now()
      await this.#fabric.leave('till')
      await this.#until(
        'till gone from the list',
        async () => !(await peersOf(client)).includes(left),
      )
      say(
        `  till stopped with a GOODBYE: removed after ${Math.round(performance.now() - leaving)} ms. Beta is gone, and so is the bridge to gamma`,
      )
      answer('train("resnet")', await train(client).catch(detailsOf))
      for (const { outcome, step } of (await forwardingPlanTo(client, 'gamma')).steps)
        say(`    ${step}: ${outcome}`)
      await sleep(500)
    } finally {
      say(`  meanwhile stock.of("pear"): ${await load.stop()}`)
    }
    say('  starting till and depot again, which takes some seconds')
    const returning = performance.now()
    // A node takes the lowest free port, so in this order each returns to its former address.
    await this.#fabric.start('till')
    await this.#fabric.start('depot')
    await this.#until(
      'both back',
      async () =>
        (await peersOf(client)).length === TOUR_NODES.length - 1 && (await knows(client, 'add')),
    )
    say(`  both restarted, and known again after ${Math.round(performance.now() - returning)} ms`)
    await this.#until(
      'gamma reached again',
      async () =>
        (await forwardingPlanTo(client, 'gamma')).reason === 'ok' && (await knows(client, 'train')),
    )
    answer('train("resnet")', await train(client))
    answer('depot delivers the order', await receiveOrder(client))
  }

  #monitor(url: string): MonitorClient {
    return new MonitorClient({ url, token: this.#fabric.token, timeoutMs: CONVERGENCE_TIMEOUT_MS })
  }

  #connect(name: TourNode): Promise<Client> {
    return connect({ program: COMMAND_PROGRAM, url: this.#fabric.urlOf(name), reconnect: false })
  }

  async #until(what: string, condition: () => Promise<boolean>): Promise<void> {
    const deadline = performance.now() + CONVERGENCE_TIMEOUT_MS
    while (!(await condition())) {
      this.#signal.throwIfAborted()
      if (performance.now() > deadline)
        throw new Error(`after ${CONVERGENCE_TIMEOUT_MS / 1000} s still not: ${what}`)
      await sleep(POLL_INTERVAL_MS)
    }
  }

  #chapter(title: string): void {
    heading(`${++this.#chapters}. ${title}`)
  }
}

/** Calls `train`, which needs the resource gpu-0. Only a node in gamma has it. */
function train(client: Client): Promise<unknown> {
  return client.callWith({ locs: ['gpu-0'] }, 'train', 'resnet')
}

async function runState(client: Client): Promise<string> {
  return (await client.workflows.get('fulfil', RUN_ID).status()).state
}

async function refused(what: string, call: Promise<unknown>): Promise<void> {
  const error = await call.catch((thrown: unknown) => thrown)
  if (!(error instanceof CommandNotFoundError)) throw error
  say(`  ${what.padEnd(WHAT_WIDTH)} ${colors.yellow(String(error.details))}`)
  for (const line of explanationLines(error.explanation)) say(`    ${line}`)
}

async function routeTo(client: Client, cluster: string): Promise<RouteTrace> {
  return (await client.call('route.to', cluster)) as RouteTrace
}

async function forwardingPlanTo(
  client: Client,
  cluster: string,
): Promise<RouteTrace['forwarding_plan']> {
  return (await routeTo(client, cluster)).forwarding_plan
}

function sayRoute({ candidates, forwarding_plan: plan }: RouteTrace): void {
  const [chosen] = plan.steps.filter(({ outcome }) => outcome === 'chosen')
  say(
    `  route to ${plan.target_cluster}: ${plan.planned_path.join(' - ')}, next node ${plan.next_peer_url}, from ${chosen?.step}`,
  )
  for (const { metrics, path, score, ...more } of candidates) {
    const via = 'via_node' in more ? ` over ${String(more.via_node)}` : ''
    say(
      `    candidate ${path.hops.join(' - ')}${via}: ${metrics.hop_count} hops, ${metrics.latency_ms} ms, score ${score}`,
    )
  }
}

async function sendOrder(client: Client, order: object): Promise<void> {
  const { success } = (await client.call('queue_send', 'orders', order)) as { success: boolean }
  answer('queue_send("orders"), to depot', { success })
}

async function receiveOrder(client: Client): Promise<unknown> {
  const order = Promise.withResolvers<unknown>()
  // The queue may take a moment to become reachable again. The client retries until then, so errors
  // are ignored.
  const consumer = client.consume('orders', ({ payload }) => order.resolve(payload), {
    onError() {},
  })
  try {
    return await order.promise
  } finally {
    await consumer.stop()
  }
}

function detailsOf(error: unknown): unknown {
  return (error as { details?: unknown }).details ?? String(error)
}

/** Calls one function in a loop until `stop` is called, which returns a summary of the outcomes. */
function callWithoutEnd(client: Client) {
  const answers = new Map<string, number>()
  const failures = new Map<string, number>()
  const count = (tally: Map<string, number>, what: string) =>
    tally.set(what, (tally.get(what) ?? 0) + 1)
  let calling = true
  const load = (async () => {
    while (calling) {
      try {
        const { asked, error } = (await client.call('stock.of', 'pear')) as {
          asked?: string
          error?: string
        }
        if (asked === undefined) count(failures, String(error))
        else count(answers, asked)
      } catch (error) {
        count(failures, String(detailsOf(error)))
      }
      await sleep(5)
    }
  })()
  const shown = (tally: Map<string, number>) =>
    [...tally].map(([what, times]) => `${what} ${times}`).join(', ')
  return {
    async stop(): Promise<string> {
      calling = false
      await load
      return `answered by ${shown(answers)}; failed: ${shown(failures) || 'none'}`
    },
  }
}

async function peersOf(client: Client): Promise<string[]> {
  return ((await client.call('list_peers')) as { url: string }[]).map(({ url }) => url)
}

async function knows(client: Client, fun: string): Promise<boolean> {
  const { items } = (await client.call('rpc_list', { function_name: fun })) as { items: unknown[] }
  return items.length > 0
}

function heading(text: string): void {
  say(`\n${colors.bold(text)}`)
}

function answer(what: string, value: unknown): void {
  say(`  ${what.padEnd(WHAT_WIDTH)} ${colors.dim('->')} ${colors.green(show(value))}`)
}

function show(value: unknown): string {
  return JSON.stringify(value)
}

function shortMs(value: unknown): string {
  return Number(value).toFixed(1)
}

function say(text: string): void {
  process.stdout.write(`${text}\n`)
}
