// Sends requests in many ways from inside a route. The path of each begins with what its host is.
import dns from 'node:dns'
import { once } from 'node:events'
import http from 'node:http'
import https from 'node:https'
import { createRequire } from 'node:module'
import { Socket } from 'node:net'

const { packages, ports, through } = JSON.parse(process.argv[2])
const [port, securePort, http2Port] = ports
const require = createRequire(`${packages}/`)

// Every name leads to loopback, but a connection to an outside name reports a public address.
dns.lookup = (_name, options, done) =>
  process.nextTick(
    done,
    null,
    ...(options.all ? [[{ address: '127.0.0.1', family: 4 }]] : ['127.0.0.1', 4]),
  )
const { connect } = Socket.prototype
Socket.prototype.connect = function (...args) {
  // undici passes a lookup of its own when it knows the address, such as that of a proxy.
  if (args.flat()[0].lookup) return connect.apply(this, args)
  this.once('lookup', (_error, _address, _family, name) => {
    if (/^(?:outside|listed)\.test$/.test(name))
      Object.defineProperty(this, 'remoteAddress', { value: '203.0.113.7' })
  })
  return connect.apply(this, args)
}

const fetched = async (...given) => (await fetch(...given)).arrayBuffer()
const ended = async (request) => once((await once(request, 'response'))[0].resume(), 'end')
const get = (url, options = {}) => ended((url.startsWith('https') ? https : http).get(url, options))
const sideOf = (name) => (name === 'listed' ? 'inside' : name)

async function direct(name) {
  const [host, side] = [`${name}.test:${port}`, sideOf(name)]
  const url = `http://${host}/${side}`
  for (const turn of ['new', 'reused']) {
    await fetched(`${url}/fetch-${turn}`)
    await get(`${url}/http-${turn}`)
    await fetched(`https://${name}.test:${securePort}/${side}/fetch-tls-${turn}`)
    await get(`https://${name}.test:${securePort}/${side}/https-${turn}`)
    await fetched(`https://${name}.test:${http2Port}/${side}/http2-${turn}`)
  }
  await fetched(`${url}/fetch-body`, { method: 'POST', body: 'größe' })
  const body = ReadableStream.from([Buffer.from('a'), Buffer.from('b')])
  await fetched(`${url}/fetch-stream`, { method: 'POST', body, duplex: 'half' })
  await ended(http.request(`${url}/http-text`, { method: 'POST' }).end('größe'))
  await ended(http.request(`${url}/http-bytes`, { method: 'POST' }).end(Buffer.from([0, 255])))
  await get(`${url}/http-list`, { headers: ['Host', host, 'X-Name', 'Zoë'], agent: false })
  const late = http.request(`${url}/http-late`, { method: 'PUT' })
  await once(late, 'socket')
  late.setHeader('x-late', '1').write('a')
  await ended(late.end('b'))
  await (await require('undici').request(`${url}/undici`)).body.dump()
}

async function redirected() {
  const to = (from, target) =>
    `http://${from}.test:${port}/${from}/redirect?to=${encodeURIComponent(`http://${target}.test:${port}/${target}/redirected`)}`
  await fetched(to('inside', 'outside'))
  await fetched(to('outside', 'inside'))
  // Libraries for `node:http` copy the headers of the first request.
  const first = http.get(to('inside', 'outside'))
  const [response] = await once(first, 'response')
  const { host: _, ...headers } = first.getHeaders()
  await get(response.resume().headers.location, { headers })
}

/** @param send It gets a URL whose host only the proxy could resolve. */
async function proxied(label, send) {
  for (const [host, side] of [
    ['outside.test', 'outside'],
    ['inside.test', 'outside'],
    ['listed.test', 'inside'],
    ['localhost', 'inside'],
  ])
    for (const scheme of label === 'absolute' ? ['http'] : ['http', 'https'])
      await send(`${scheme}://${host}/${side}/${label}`)
}

async function byAgents() {
  const undici = require('undici')
  for (const proxyTunnel of [true, false])
    for (const proxy of ['127.0.0.1', 'inside.test']) {
      const dispatcher = new undici.ProxyAgent({ uri: `http://${proxy}:${port}`, proxyTunnel })
      await proxied('agent', async (url) => {
        // A proxy's own name is that of a host which it has led to.
        if (!url.includes(proxy)) await (await undici.fetch(url, { dispatcher })).arrayBuffer()
      })
    }
  await proxied('absolute', (path) =>
    ended(http.get({ host: '127.0.0.1', port, path, headers: { host: new URL(path).host } })),
  )
  const tunnel = http.request({
    host: '127.0.0.1',
    port,
    method: 'CONNECT',
    path: 'outside.test:80',
  })
  const [, socket] = await once(tunnel.end(), 'connect')
  await get('http://outside.test/outside/tunnel', { createConnection: () => socket })
}

const TRACED = {
  traceparent: `00-${'a'.repeat(32)}-${'b'.repeat(16)}-01`,
  tracestate: 'shop=1, bank=2',
}

async function signed() {
  const keys = { accessKeyId: 'test', secretAccessKey: 'test' }
  const given = { host: `inside.test:${port}`, service: 's3', region: 'local' }
  const date = { 'X-Amz-Date': '20260101T000000Z' }
  for (const [path, more] of [
    ['/inside/sigv4', {}],
    ['/unchanged/sigv4', TRACED],
  ]) {
    const { headers } = require('aws4').sign(
      { ...given, path, headers: { ...date, ...more } },
      keys,
    )
    await get(`http://${given.host}${path}`, { headers })
    await fetched(`http://${given.host}${path}`, { headers })
  }
  const named = { 'signature-input': 'sig=("@path" "tracestate")', signature: 'sig=:AA==:' }
  for (const headers of [named, { ...TRACED, 'x-signature': 'AA' }]) {
    await fetched(`http://${given.host}/unchanged/named`, { headers })
    await fetched(`https://inside.test:${http2Port}/unchanged/named`, { headers })
  }
}

/** This is what a gateway does. */
async function passOn({ headers: { host: _, connection: __, ...headers }, url }) {
  for (const side of ['outside', 'inside']) {
    await fetched(`http://${side}.test:${port}/${side}${url}`, { headers })
    await get(`http://${side}.test:${port}/${side}${url}`, { headers })
    await fetched(`https://${side}.test:${http2Port}/${side}${url}`, { headers })
  }
  const { traceparent } = headers
  await fetched(`http://outside.test:${port}/outside${url}`, {
    headers: traceparent && { traceparent },
  })
}

async function sendAll() {
  if (through === 'environment') {
    await proxied('fetch', fetched)
    return proxied('http', get)
  }
  for (const name of ['inside', 'outside', 'listed']) await direct(name)
  await redirected()
  await byAgents()
  await signed()
  await fetched(`${ownUrl}/passed`)
  await fetched(`${ownUrl}/passed-own`, { headers: TRACED })
}

const server = http.createServer(async (request, response) => {
  await (request.url === '/' ? sendAll() : passOn(request))
  response.end()
})
await once(server.listen(0, '127.0.0.1'), 'listening')
const ownUrl = `http://127.0.0.1:${server.address().port}`
await get(ownUrl, { agent: new http.Agent() })
process.exit()
