import { afterEach, expect, it, vi } from 'vitest'
import { createProcessProbe } from './process-probe.ts'

afterEach(() => vi.restoreAllMocks())

it('repeats the last use of memory while the process has no file descriptor to read it', () => {
  const probe = createProcessProbe()
  const { memory_limit_bytes, rss_bytes } = probe.read()
  vi.spyOn(process.memoryUsage, 'rss').mockImplementation(() => {
    throw new Error('EMFILE: too many open files, uv_resident_set_memory')
  })
  expect(rss_bytes).toBeGreaterThan(0)
  expect(probe.read()).toMatchObject({ memory_limit_bytes, rss_bytes })
  expect(probe.memory?.()).toMatchObject({ memory_limit_bytes, rss_bytes })
})
