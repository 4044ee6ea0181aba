import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, describe, expect, it } from 'vitest'
import { changeRegistry, readRegistry } from './registry-file.ts'

const directory = mkdtempSync(join(tmpdir(), 'mpreg-registry-file-'))
afterAll(() => rmSync(directory, { recursive: true, force: true }))

describe('the lock on a registry file', () => {
  it('is unique to each change, and is removed afterwards', async () => {
    const file = join(directory, 'one.json')
    const contents: string[] = []
    for (let change = 0; change < 2; change++) {
      const before = await changeRegistry(file, () => {
        contents.push(readFileSync(`${file}.lock`, 'utf8'))
        return {}
      })
      expect(before).toEqual({})
    }
    expect(new Set(contents).size).toBe(2)
    for (const content of contents) expect(content).toMatch(new RegExp(`^${process.pid} `))
    expect(readdirSync(directory).filter((name) => name.startsWith('one.'))).toEqual(['one.json'])
  })

  it('is left alone if another process has taken it over, and nothing is written', async () => {
    const file = join(directory, 'lost.json')
    await changeRegistry(file, () => ({}))
    const before = readFileSync(file, 'utf8')
    // This simulates a race between two processes that both break a stale lock.
    const others = `${process.pid} another`
    const lost = changeRegistry(file, () => {
      writeFileSync(`${file}.lock`, others)
      return { a: {} as never }
    })
    await expect(lost).rejects.toMatchObject({
      code: 'registry_unusable',
      message: expect.stringContaining('run this one again'),
    })
    expect(readFileSync(`${file}.lock`, 'utf8')).toBe(others)
    expect(readFileSync(file, 'utf8')).toBe(before)
  })

  it('is taken over if its process has died', async () => {
    const file = join(directory, 'dead.json')
    writeFileSync(`${file}.lock`, '999999999 gone')
    await changeRegistry(file, () => ({}))
    expect(readRegistry(file)).toEqual({})
    expect(readdirSync(directory).filter((name) => name.startsWith('dead.json.lock'))).toEqual([])
  })
})

describe('a registry', () => {
  const cluster = {
    cluster_id: 'a',
    cluster_name: 'Älpha',
    region: 'eu',
    server_url: 'ws://a:1',
    bridge_url: 'ws://a:2',
  }
  const written = {
    ...cluster,
    monitoring_url: 'http://a:3',
    resilience: false,
    registered_at: 1_796_083_200.25,
    tags: { tier: 'one' },
    resources: ['cpu'],
  }

  function read(a: object, encoding: BufferEncoding = 'utf8') {
    const file = join(directory, 'read.json')
    const mark = encoding === 'utf16le' ? '\ufeff' : ''
    writeFileSync(
      file,
      Buffer.from(`${mark}${JSON.stringify({ version: 1, clusters: { a } }, null, 2)}\n`, encoding),
    )
    return readRegistry(file).a
  }

  it('can be read in the format of every release, and in the encodings that editors save', () => {
    expect(read(written)).toEqual(written)
    expect(read(written, 'utf16le')).toEqual(written)
    expect(read({ ...cluster, monitoring_url: null })).toEqual({
      ...cluster,
      resilience: true,
      registered_at: 0,
      tags: {},
      resources: [],
    })
  })

  it.each([
    ['resilience', 'false'],
    ['registered_at', 1_796_083_200_250],
    ['tags', ['tier']],
    ['resources', [1]],
    ['monitoring_url', 5],
  ])('is refused, naming the field, when %s is %j', (field, value) => {
    expect(() => read({ ...written, [field]: value })).toThrow(
      `'${field}' of the cluster 'a' is not`,
    )
  })
})
