/** `mpreg release check` against a server that gives the same answer to every question. */
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { describe, expect, it, onTestFinished } from 'vitest'
import { type NodeRow, RELEASE_CHECK_DEFAULTS } from '../../../src/core/wire/index.ts'
import { judgeRelease } from '../../../src/observe/diagnosis/index.ts'
import { freePorts } from '../../../src/tools/testing/index.ts'
import { mpreg, startMpreg } from '../../support/run-mpreg.ts'

/** Answers like a fabric of one node that runs this release, in which nothing is measured yet. */
async function serving(release: string | null, status = 200) {
  const nodes = [{ release, status: 'healthy' } as NodeRow]
  const facts = { history: undefined, nodes, problems: [], asked: 1, answered: 1 }
  const verdict = await judgeRelease({ release: 'r2', ...RELEASE_CHECK_DEFAULTS }, facts)
  const body = status === 200 ? JSON.stringify({ ...verdict, investigation: null }) : ''
  const server = createServer((_request, response) => response.writeHead(status).end(body))
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => void server.close())
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  return { server, words: ['release', 'check', 'r2', '--url', url] }
}

describe('mpreg release check', () => {
  it('refuses a warm-up that does not fit into the time limit', async () => {
    const { words } = await serving('r1')
    const { code, stderr } = await mpreg([...words, '--warm-up', '5m', '--wait', '1'])
    expect(stderr).toContain('at least 330 s')
    expect(code).toBe(2)
  })

  it('blames a time limit that ends during the default warm-up, and not the release', async () => {
    const { code, stderr } = await mpreg([...(await serving('r2')).words, '--wait', '1'])
    expect(stderr).toContain('at least 90 s')
    expect(code).toBe(2)
  })

  it('could not check if no node names its release', async () => {
    const { code, stdout } = await mpreg([...(await serving(null)).words, '--wait', '1'])
    expect(stdout).toMatch(/^could not check: .*MPREG_RELEASE/)
    expect(code).toBe(3)
  })

  it('fails at once for the WebSocket port of a node', async () => {
    const { code, stderr } = await mpreg([...(await serving('r2', 426)).words, '--wait', '1'])
    expect(stderr).toContain('the URL of the node itself')
    expect(stderr).not.toContain('Trying again')
    expect(code).toBe(2)
  })

  it('gives whole sentences if the database cannot be read', async () => {
    const env = { MPREG_DATABASE_URL: `postgres://127.0.0.1:${(await freePorts(1))[0]}/shop` }
    const { stdout } = await mpreg(['release', 'check', 'r2', '--wait', '1'], env)
    expect(stdout).toContain('. Name a node with --url')
  })

  it.each([
    ['SIGINT', 130],
    ['SIGTERM', 143],
  ] as const)('gives no verdict after %s', async (signal, code) => {
    const { server, words } = await serving('r2')
    const running = startMpreg(words)
    await once(server, 'request')
    running.process.kill(signal)
    expect(await running.finished).toMatchObject({ code, stdout: '' })
  })
})
