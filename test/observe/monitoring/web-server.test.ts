import { lookup } from 'node:dns/promises'
import { connect } from 'node:net'
import { text } from 'node:stream/consumers'
import { fastify } from 'fastify'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { createVirtualEnv, hostForUrl, silentLog } from '../../../src/core/base/index.ts'
import { WebServer } from '../../../src/observe/http-api/web-server.ts'

async function listening(host = '127.0.0.1') {
  const createApp = vi.fn(async () => {
    const app = fastify().post('/', ({ body }) => body)
    await app.ready()
    return app
  })
  const env = createVirtualEnv({ seed: 1 })
  const server = new WebServer({ log: silentLog, timers: env.timers, tls: undefined, createApp })
  const port = await server.listen(host, 0)
  onTestFinished(() => server.close())
  const echo = async (body: string, address = host) =>
    (await fetch(`http://${hostForUrl(address)}:${port}`, { method: 'POST', body })).text()
  return { createApp, echo, env, port, server }
}

describe('the web server of the monitoring service', () => {
  it('creates its app once, on the first requests, and loses none of their bodies', async () => {
    const { createApp, echo } = await listening()
    expect(createApp).not.toHaveBeenCalled()
    expect(await Promise.all([echo('oak'), echo('elm')])).toEqual(['oak', 'elm'])
    expect(createApp).toHaveBeenCalledOnce()
  })

  it('creates its app after ten seconds without a request, unless it was closed', async () => {
    const [open, closed] = [await listening(), await listening()]
    await closed.server.close()
    for (const { env } of [open, closed]) await env.advance(10_000)
    expect(open.createApp).toHaveBeenCalledOnce()
    expect(closed.createApp).not.toHaveBeenCalled()
  })

  it('closes the connection if the app cannot be created, and tries again on the next request', async () => {
    const { createApp, echo } = await listening()
    createApp.mockRejectedValueOnce(new Error('too many open files'))
    await expect(echo('oak')).rejects.toThrow()
    expect(await echo('elm')).toBe('elm')
  })

  it('answers with JSON if the first thing it reads is not HTTP', async () => {
    const { port } = await listening()
    const socket = connect(port, '127.0.0.1')
    socket.write('hello\r\n\r\n')
    expect(await text(socket)).toMatch(/^HTTP\/1.1 400 .*"statusCode":400\}$/s)
  })

  it('listens on the IPv4 address of localhost, whichever address the name resolves to first', async () => {
    const { echo } = await listening('localhost')
    expect(await echo('oak', (await lookup('localhost', 4)).address)).toBe('oak')
  })
})
