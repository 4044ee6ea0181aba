/**
 * The application of an actor. It runs a node, a client or both, and executes the requests of a
 * test.
 */
import type * as Package from '../../src/index.ts'

/**
 * A request from a test. It names a method of the node, of the node's queues, of the client, or of
 * the `program` object below.
 */
export interface Request {
  readonly of: 'node' | 'queues' | 'client' | 'program'
  readonly method: string
  readonly args: readonly unknown[]
}

type Methods = Record<string, (...args: never[]) => unknown>

export function createProgram({
  connect,
  createNode,
}: typeof Package): (request: Request) => Promise<unknown> {
  const heard: Record<'node' | 'client', unknown[]> = { node: [], client: [] }
  const nodes: Package.Node[] = []
  /** The most recently started node. */
  let node: Package.Node | undefined
  let client: Package.Client | undefined

  const program = {
    async start(settings: Package.SettingsInput) {
      node = await createNode(settings)
      nodes.push(node)
      const { name } = node.settings
      node.register(`at.${name}`, () => name)
      node.register(`add.${name}`, (a: number, b: number) => a + b)
      node.register(`fail.${name}`, () => {
        throw new RangeError(`${name} is out of figs`)
      })
      node.register(`rows.${name}`, async function* () {
        yield* [1, 2, 3]
        return name
      })
      node.subscribe(['news.#'], ({ text }) => {
        heard.node.push(JSON.parse(text).payload)
      })
      await node.start()
      return { url: node.url, monitoringUrl: node.monitoringUrl }
    },
    async connect(url: string) {
      await client?.close()
      client = await connect(url)
      await client.subscribe('news.#', ({ payload }) => {
        heard.client.push(payload)
      })
    },
    heard: () => heard,
    /** Iterates over a streaming call, and returns its parts and its result. */
    async stream(fun: string) {
      const stream = (client as Package.Client).stream(fun)
      const parts: unknown[] = []
      for await (const part of stream) parts.push(part)
      return { parts, result: await stream.result }
    },
    async waitForNews(fun: string, timeoutMs = 100) {
      return (client as Package.Client).callWith(
        { waitFor: { news: { topic: 'news.#' } }, timeoutMs },
        fun,
        'news',
        '!',
      )
    },
    async end() {
      await client?.close()
      for (const one of nodes) await one.stop()
    },
  }

  return async ({ args, method, of }) => {
    const target = { node, client, program, queues: node?.queues }[of] as unknown as Methods
    return target[method]?.(...(args as never[]))
  }
}
