/**
 * A user watches progress on a private topic in Chromium. A small load balancer in front of two
 * nodes lets the test take the browser offline, and moves it when its node has died.
 */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { createServer } from 'node:http'
import { connect as connectTcp, type Socket } from 'node:net'
import path from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { SignJWT } from 'jose'
import { rolldown } from 'rolldown'
import { expect, onTestFinished, vi } from 'vitest'
import { root } from '../../../scripts/bootstrap.mjs'
import { topic } from '../../../src/index.ts'
import { listen, startNode } from '../../node/web/web-world.ts'
import { startChromium } from '../../support/chromium.ts'

const SECRET = 'a-secret-of-at-least-thirty-two-bytes'
const USER = 'ada.*@example.org'
const PATIENCE = { timeout: 90_000, interval: 50 }

const PAGE = `<script type="module">
  import { connect, topic } from '/client.js'
  window.seen = { progress: [], states: [], tokens: 0 }
  async function authToken() {
    const token = await (await fetch('/token')).text()
    seen.tokens++
    return token
  }
  const url = 'ws://' + location.host + '/mpreg'
  seen.refusal = await connect({ url, authToken: 'forged' }).catch((error) => [error.status, error.reason])
  const client = await connect({ url, authToken, onState: (state) => seen.states.push(state) })
  await client.subscribe(topic\`user.\${${JSON.stringify(USER)}}.#\`, ({ payload }) => seen.progress.push(payload), { backlogSeconds: 3600 })
</script>`

interface Seen {
  readonly progress: readonly number[]
  readonly states: readonly string[]
  readonly tokens: number
  readonly refusal: unknown
}

export async function watchPrivateProgress(offlineMs: number): Promise<void> {
  const worker = await startNode({ peerAuthToken: SECRET, peerAuthTokens: { nodes: SECRET } })
  const sites = await Promise.all([startSite(worker.url), startSite(worker.url)])
  const front = new Front(await bundledClient(), sites[0].port)
  const browser = await startChromium()
  onTestFinished(() => browser.close())
  const page = await browser.newPage()
  const seen = () => page.evaluate('window.seen') as Promise<Seen>
  let published = 0
  const publishing = setInterval(() => {
    worker.publish(topic`user.${'ada'}.progress`, 'of another user')
    worker.publish(topic`user.${USER}.progress`, published++)
  }, 200)
  onTestFinished(() => clearInterval(publishing))

  async function expectComplete(after: string): Promise<void> {
    const wanted = published + 2
    await vi.waitUntil(async () => (await seen())?.progress.includes(wanted), PATIENCE)
    const { progress } = await seen()
    expect(progress, after).toEqual(progress.map((_, at) => at))
  }

  await page.goto(`http://${await listen(front.server)}/`)
  await expectComplete('at first')
  expect((await seen()).refusal).toEqual([401, 'the token is not valid: Invalid Compact JWS'])
  await page.reload()
  await expectComplete('after a reload')

  front.goOffline()
  await sleep(offlineMs)
  front.tokenSeconds = 12
  front.isOnline = true
  await expectComplete('after being offline')

  const before = await seen()
  front.tokenSeconds = 3600
  await vi.waitUntil(async () => (await seen()).tokens > before.tokens, PATIENCE)
  await vi.waitUntil(() => Date.now() > front.shortTokensEndMs + 2_000, PATIENCE)
  await expectComplete('after a renewal')
  expect((await seen()).states).toEqual(before.states)

  front.port = sites[1].port
  sites[0].child.kill('SIGKILL')
  await expectComplete('after the death of the node')
  expect((await seen()).states.slice(-2)).toEqual(['disconnected', 'connected'])
  expect(new Set(front.socketUrls)).toEqual(new Set(['/mpreg']))
}

/** Serves the page and its tokens, and passes sockets on to one node. */
class Front {
  readonly server = createServer()
  readonly socketUrls: unknown[] = []
  port: number
  isOnline = true
  tokenSeconds = 3600
  /** When the last short-lived token expires. */
  shortTokensEndMs = 0
  readonly #sockets = new Set<Socket>()

  constructor(client: string, port: number) {
    this.port = port
    this.server.on('request', async ({ socket, url }, response) => {
      if (!this.isOnline) socket.destroy()
      else if (url === '/token') response.end(await this.#token())
      else if (url === '/client.js')
        response.setHeader('content-type', 'text/javascript').end(client)
      else response.setHeader('content-type', 'text/html').end(PAGE)
    })
    this.server.on('upgrade', ({ headers, url }, near: Socket) => {
      if (!this.isOnline) return void near.destroy()
      const far = connectTcp(this.port, '127.0.0.1')
      const lines = Object.entries(headers).map(([name, value]) => `${name}: ${value}\r\n`)
      far.write(`GET ${url} HTTP/1.1\r\n${lines.join('')}\r\n`)
      near.pipe(far).pipe(near)
      near.on('error', () => {}).on('close', () => far.destroy())
      far.on('error', () => {}).on('close', () => near.end())
      this.socketUrls.push(url)
      this.#sockets.add(near)
    })
  }

  goOffline(): void {
    this.isOnline = false
    for (const socket of this.#sockets) socket.destroy()
  }

  #token(): Promise<string> {
    const exp = Math.ceil(Date.now() / 1000) + this.tokenSeconds
    if (this.tokenSeconds < 3600) this.shortTokensEndMs = exp * 1000
    return new SignJWT({ sub: USER, exp })
      .setProtectedHeader({ alg: 'HS256' })
      .sign(Buffer.from(SECRET))
  }
}

async function startSite(peer: string) {
  const program = fileURLToPath(new URL('./site-process.ts', import.meta.url))
  const child = spawn(process.execPath, [program, peer, SECRET], {
    stdio: ['pipe', 'pipe', 'inherit'],
  })
  onTestFinished(() => void child.kill('SIGKILL'))
  const [line] = await once(child.stdout, 'data')
  return { child, port: Number(String(line)) }
}

async function bundledClient(): Promise<string> {
  const build = await rolldown({
    input: path.join(root, 'src/client.ts'),
    platform: 'browser',
  })
  const { output } = await build.generate({ format: 'esm' })
  await build.close()
  return output[0].code
}
