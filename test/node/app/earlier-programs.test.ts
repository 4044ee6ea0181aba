/** What programs written for release 0.2.0 do keeps working. */
import { createServer } from 'node:http'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { connect } from '../../../src/client-node.ts'
import { listen, startNode } from '../web/web-world.ts'

describe('a program of release 0.2.0', () => {
  it('connects with an unknown option after the URL, and is warned', async () => {
    using warn = vi.spyOn(console, 'warn').mockImplementation(() => {})
    const node = await startNode({ authTokens: { shop: 's' } })
    const client = await Reflect.apply(connect, undefined, [
      node.url,
      { timeout: 5, authToken: 's' },
    ])
    onTestFinished(() => client.close())
    expect(await client.call('echo', 1)).toBe(1)
    expect(warn).toHaveBeenCalledExactlyOnceWith(expect.stringContaining("no option 'timeout'"))
  })

  it('reaches a collector at the URL as given, after one 404 for the appended path', async () => {
    const paths: unknown[] = []
    const collector = createServer((request, response) => {
      paths.push(request.resume().url)
      response.writeHead(request.url === '/api/spans' ? 200 : 404).end('{}')
    })
    const otlpEndpoint = `http://${await listen(collector)}/api/spans`
    const node = await startNode({ otlpEndpoint, tracingSampleRatio: 1 })
    for (const requests of [2, 3]) {
      await node.call('echo', 1)
      await expect.poll(() => paths.length).toBe(requests)
    }
    expect(paths).toEqual(['/api/spans/v1/traces', '/api/spans', '/api/spans'])
  })
})
