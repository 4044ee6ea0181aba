/**
 * The environment of a demo. It manages temporary nodes and clients, and checks each result as it
 * prints it.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { isDeepStrictEqual } from 'node:util'
import { type Client, connect } from '../../../client-node.ts'
import { createNode, type Node, type SettingsInput } from '../../../node/app/index.ts'
import { CommandFailure } from '../output/outcome.ts'
import { colors } from '../output/table.ts'

/**
 * How long `until` keeps trying. This is generous: a fabric on one machine converges within a
 * second.
 */
const WAIT_TIMEOUT_MS = 30_000
const POLL_INTERVAL_MS = 50
const GOSSIP_INTERVAL_SECONDS = 0.5
const WHAT_WIDTH = 44

export class Stage {
  readonly #title: string
  readonly #nodes: Node[] = []
  readonly #clients: Client[] = []

  constructor(title: string) {
    this.#title = title
  }

  /**
   * Starts a node on a free local port.
   * @param prepare Called before the node starts, to register its functions.
   */
  async node(settings: SettingsInput, prepare?: (node: Node) => void): Promise<Node> {
    const node = await createNode({
      monitoringEnabled: false,
      gossipInterval: GOSSIP_INTERVAL_SECONDS,
      logLevel: 'CRITICAL',
      persistenceConfig: { mode: 'memory' },
      ...settings,
    })
    this.#nodes.push(node)
    prepare?.(node)
    await node.start()
    return node
  }

  async client({ url }: Node): Promise<Client> {
    const client = await connect({ url, reconnect: false, raiseRemoteFailures: true })
    this.#clients.push(client)
    return client
  }

  /**
   * Prints a call and its result.
   * @throws {CommandFailure} If the result differs from `expected`.
   */
  shows(what: string, result: unknown, expected: unknown): void {
    say(`  ${what.padEnd(WHAT_WIDTH)} -> ${JSON.stringify(result)}`)
    if (!isDeepStrictEqual(result, expected))
      throw new CommandFailure(
        `Error: ${this.#title}: ${what} should be ${JSON.stringify(expected)}, but is ${JSON.stringify(result)}.`,
      )
  }

  /**
   * Repeats a request until `accepts` returns true for the answer, because changes take a moment to
   * propagate.
   * @throws {CommandFailure} If no answer is accepted within `WAIT_TIMEOUT_MS`.
   */
  async until<T>(
    what: string,
    ask: () => Promise<T> | T,
    accepts: (answer: T) => boolean,
  ): Promise<T> {
    const deadline = performance.now() + WAIT_TIMEOUT_MS
    for (;;) {
      const answer = await ask()
      if (accepts(answer)) return answer
      if (performance.now() > deadline)
        throw new CommandFailure(`Error: After ${WAIT_TIMEOUT_MS / 1000} s still not: ${what}.`)
      await sleep(POLL_INTERVAL_MS)
    }
  }

  async close(): Promise<void> {
    await Promise.all(this.#clients.map((client) => client.close()))
    // Stop the nodes in reverse order, so that none tries to reconnect to a stopped seed.
    for (const node of this.#nodes.reverse()) await node.stop()
  }
}

export async function withStage(
  title: string,
  show: (stage: Stage) => Promise<void>,
): Promise<void> {
  const stage = new Stage(title)
  say(colors.bold(title))
  await show(stage).finally(() => stage.close())
}

function say(line: string): void {
  process.stdout.write(`${line}\n`)
}
