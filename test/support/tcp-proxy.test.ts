import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { expect, it, onTestFinished } from 'vitest'
import { TcpProxy } from './tcp-proxy.ts'

/** Starts a server that sends back what it gets, after its name. */
async function startEcho(name = '') {
  const heard: string[] = []
  const server = createServer((socket) => {
    socket.on('error', () => {})
    socket.on('data', (bytes) => heard.push(`${bytes}`) && socket.write(`${name}${bytes}`))
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => void server.close())
  return { heard, url: `tcp://127.0.0.1:${(server.address() as AddressInfo).port}` }
}

function dial({ url }: TcpProxy): Socket {
  const socket = connect(Number(new URL(url).port), '127.0.0.1')
  onTestFinished(() => void socket.destroy())
  return socket.on('error', () => {})
}

function ask(socket: Socket, text: string): Promise<string> {
  socket.write(text)
  return once(socket, 'data').then(String, () => 'reset')
}

it('takes its targets in turn, and resets connections above its limit', async () => {
  const targets = [(await startEcho('a')).url, (await startEcho('b')).url]
  await using proxy = await TcpProxy.start(targets, { connectionsMax: 2, delayMs: 1 })
  const first = dial(proxy)
  expect(await ask(first, '1')).toBe('a1')
  expect(await ask(dial(proxy), '2')).toBe('b2')
  expect(await ask(dial(proxy), '3')).toBe('reset')
  first.destroy()
  await expect.poll(() => ask(dial(proxy), '4')).toBe('a4')
  expect(proxy.peak).toBe(2)
})

it('loses nothing in a stall, everything that it has forgotten, and resets during a cut', async () => {
  const { heard, url } = await startEcho()
  await using proxy = await TcpProxy.start(url)
  await using other = await TcpProxy.start(url)
  const socket = dial(proxy)
  proxy.stall()
  const answer = ask(socket, 'held')
  await ask(dial(other), 'passed')
  proxy.restore()
  expect(await answer).toBe('held')
  proxy.forget()
  const lost = ask(socket, 'lost')
  await ask(dial(proxy), 'new')
  proxy.cut()
  expect([await lost, await ask(dial(proxy), 'cut')]).toEqual(['reset', 'reset'])
  proxy.restore()
  await ask(dial(proxy), 'back')
  expect(heard).toEqual(['passed', 'held', 'new', 'back'])
})

it('stalls one connection at a text, and delivers that text after its sender has gone', async () => {
  const { heard, url } = await startEcho()
  await using proxy = await TcpProxy.start(url)
  const stalled = proxy.stallNext('pay')
  const first = dial(proxy)
  expect(await ask(first, 'hello')).toBe('hello')
  first.end('pay once')
  const release = await stalled
  expect(await ask(dial(proxy), 'pay again')).toBe('pay again')
  release()
  await expect.poll(() => heard).toEqual(['hello', 'pay again', 'pay once'])
})
