import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { renderSettingsGuide } from './guide.ts'

describe('the settings guide', () => {
  it('in docs/ matches the one rendered from the schema (if not, run node scripts/gen-docs.ts)', () => {
    const file = join(import.meta.dirname, '../../../docs/reference/settings.md')
    expect(readFileSync(file, 'utf8')).toBe(renderSettingsGuide())
  })
})
