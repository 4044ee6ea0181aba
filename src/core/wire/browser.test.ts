import { readFileSync } from 'node:fs'
import { describe, expect, it } from 'vitest'

/** Returns everything that a module reaches through imports and exports, ignoring types. */
function reached(file: URL, seen = new Set<string>()): Set<string> {
  if (seen.has(file.href)) return seen
  seen.add(file.href)
  const source = readFileSync(file, 'utf8')
  for (const [, specifier = ''] of source.matchAll(
    /^(?:import|export)\s+(?!type\b)(?:[^'"]*?\sfrom\s+)?['"]([^'"]+)['"]/gm,
  )) {
    if (specifier.startsWith('.')) reached(new URL(specifier, file), seen)
    else seen.add(specifier)
  }
  return seen
}

const packages = (entry: string) =>
  [...reached(new URL(entry, import.meta.url))].filter((name) => !name.startsWith('file:'))

describe('the browser entry point of wire', () => {
  it('imports no validator and no Node.js module', () => {
    expect(packages('./browser.ts')).toEqual([])
  })

  it('differs from the full entry point, in which the same check finds the validator', () => {
    expect(packages('./index.ts')).toContain('typebox')
  })
})
