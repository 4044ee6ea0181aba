import { createServer } from 'node:http'
import { expect, it } from 'vitest'
import { listen, startNode } from '../../node/web/web-world.ts'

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
