/** Compares the bytes that a watched program sends with those of the same program alone. */
import { execFile } from 'node:child_process'
import path from 'node:path'
import { promisify } from 'node:util'
import { beforeAll, describe, expect, it } from 'vitest'
import { CertificateDirectory, mintCertificate } from '../../core/transport/mint-certificate.ts'
import { installSdks } from '../open-telemetry/installed-sdks.ts'
import { WireRecorder } from './wire-recorder.ts'

const PROGRAM = path.join(import.meta.dirname, 'sending-program.mjs')
const PRELOAD = ['--import', path.join(import.meta.dirname, '../../../src/register.ts')]
const TICKET = String.raw`mpreg-edge=[\w.]+`
const OWN_TRACE = 'a'.repeat(32)

let packages: string
beforeAll(() => {
  packages = installSdks()
}, 300_000)

/** Resolves with the requests of each run. */
async function record(through: string, runs: readonly (readonly [string[], object])[]) {
  const names = ['inside.test', 'outside.test', 'listed.test', 'localhost']
  const certificate = mintCertificate({ name: 'localhost', dnsNames: names })
  using directory = new CertificateDirectory()
  using recorder = new WireRecorder({ cert: certificate.certPem, key: certificate.keyPem })
  const ports = await recorder.listen()
  const proxy = `http://127.0.0.1:${ports[0]}`
  const env = {
    NODE_EXTRA_CA_CERTS: directory.add('hosts', certificate).certFile,
    MPREG_INSIDE_HOSTS: 'listed.test',
    ...(through === 'environment' && {
      NODE_USE_ENV_PROXY: '1',
      HTTP_PROXY: proxy,
      HTTPS_PROXY: proxy,
    }),
  }
  const recorded: string[][] = []
  for (const [flags, more] of runs) {
    const args = [...flags, PROGRAM, JSON.stringify({ packages, ports, through })]
    await promisify(execFile)(process.execPath, args, { env: { ...env, ...more } })
    recorded.push(recorder.requests.splice(0))
  }
  return recorded
}

const isInside = (request: string): boolean => /^\w+ (?:http:\/\/[^/]+)?\/inside\//.test(request)

function withoutAdded(request: string): string {
  return request
    .replace(new RegExp(`\r\ntraceparent: 00-(?!${OWN_TRACE})[\\da-f-]+`), '')
    .replace(new RegExp(`\r\ntracestate: ${TICKET}(?=\r)|${TICKET},`), '')
}

function expectOnlyInsideToDiffer(alone: readonly string[], watched: readonly string[]): void {
  expect(watched.filter((one) => !isInside(one))).toEqual(alone.filter((one) => !isInside(one)))
  const inside = watched.filter(isInside)
  expect(inside.map(withoutAdded)).toEqual(alone.filter(isInside))
  const lacking = inside.filter(
    (one) =>
      one.match(/\r\ntraceparent: /g)?.length !== 1 || one.match(/mpreg-edge=/g)?.length !== 1,
  )
  expect(lacking).toEqual([])
}

describe('a watched program', { timeout: 120_000 }, () => {
  it('adds two headers for inside hosts, and changes no other byte', async () => {
    const [alone = [], watched = [], switchedOff] = await record('agents', [
      [[], {}],
      [PRELOAD, {}],
      [PRELOAD, { MPREG_DISABLED_PATCHES: 'trace-headers' }],
    ])
    expect([alone.length, alone.filter(isInside).length]).toEqual([134, 63])
    expectOnlyInsideToDiffer(alone, watched)
    expect(switchedOff).toEqual(alone)
    const traces = watched.filter(isInside).map((one) => /traceparent: 00-(\w+)/.exec(one)?.[1])
    expect(new Set(traces)).toEqual(new Set([traces[0], OWN_TRACE]))
  })

  it('judges the target of a request, and not the proxy of its environment', async () => {
    const [alone = [], watched = []] = await record('environment', [
      [[], {}],
      [PRELOAD, {}],
    ])
    expect([alone.length, alone.filter(isInside).length]).toEqual([24, 8])
    expectOnlyInsideToDiffer(alone, watched)
  })
})
