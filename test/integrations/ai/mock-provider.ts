/** An HTTP server that answers the real provider packages as a script says. */
import type { ServerResponse } from 'node:http'
import { text } from 'node:stream/consumers'
import { serve } from '../../support/http-server.ts'
import { realModel, SECRET } from './real-model.ts'
import { type Api, type Block, type Finish, WIRE_FORMATS } from './wire-formats.ts'

export interface Reply {
  readonly blocks?: readonly Block[]
  readonly finish?: Finish
  /** The stream waits for this inside its last block. */
  readonly until?: Promise<unknown>
  /** What happens inside the last block: a clean end, a broken connection, or an error event. */
  readonly fault?: 'cut' | 'reset' | 'error'
  /** The request is refused with this status. */
  readonly status?: number
  readonly code?: string
  readonly headers?: Record<string, string>
}

export const NEVER = new Promise<never>(() => {})

export class Script {
  readonly api: Api
  readonly url: string
  readonly model: ReturnType<typeof realModel>
  readonly requests: Record<string, unknown>[] = []
  /** The values of the header `x-team` in those requests. */
  readonly teams = new Set<unknown>()
  /** The numbers of the requests, from 0, whose connection closed before their reply had ended. */
  readonly closedEarly: number[] = []
  readonly #replyTo: (index: number) => Reply | undefined
  /** The ids in a reply do not depend on how many faults came before it. */
  #soundReplies = 0

  constructor(api: Api, url: string, replyTo: (index: number) => Reply | undefined) {
    this.api = api
    this.url = url
    this.model = realModel(api, url)
    this.#replyTo = replyTo
  }

  async answer(body: string, response: ServerResponse): Promise<void> {
    const index = this.requests.push(JSON.parse(body)) - 1
    this.teams.add(response.req.headers['x-team'])
    const reply = this.#replyTo(index) ?? { status: 400, code: 'the_script_has_ended' }
    const { blocks = [], code = 'failed', fault, status } = reply
    if (status !== undefined) {
      const error = { type: code, code, message: `refused for ${SECRET}` }
      return void response
        .writeHead(status, reply.headers)
        .end(JSON.stringify({ type: 'error', error }))
    }
    response.on('close', () => response.writableEnded || this.closedEarly.push(index))
    const format = WIRE_FORMATS[this.api]
    const send = (events: readonly object[]) =>
      new Promise((sent) =>
        response.write(events.map((event) => `data: ${JSON.stringify(event)}\n\n`).join(''), sent),
      )
    const name = fault === undefined ? `r${this.#soundReplies++}` : 'faulty'
    const events = blocks.map((block, at) => format.block(block, `${name}b${at}`, at))
    const [content = [], closing = []] = events.pop() ?? []
    response.writeHead(200, { 'content-type': 'text/event-stream' })
    await send([...format.start, ...events.flat(2), ...content])
    await reply.until
    if (fault === 'reset') return void response.destroy()
    if (fault === 'error') await send([format.error(`overloaded for ${SECRET}`)])
    const finish = reply.finish ?? (blocks.some((block) => 'tool' in block) ? 'tools' : 'stop')
    if (fault === undefined) await send([...closing, ...format.finish(finish)])
    response.end()
  }
}

/** The server runs until the test ends. Each script has a path of its own. */
export async function startProvider() {
  const scripts = new Map<string, Script>()
  const { url } = await serve(async (request, response) => {
    const script = scripts.get(request.url?.split('/')[1] ?? '')
    await script?.answer(await text(request), response)
  })
  return (api: Api, replies: readonly Reply[] | ((index: number) => Reply)): Script => {
    const replyTo = typeof replies === 'function' ? replies : (index: number) => replies[index]
    const script = new Script(api, `${url}/${scripts.size}`, replyTo)
    scripts.set(`${scripts.size}`, script)
    return script
  }
}
