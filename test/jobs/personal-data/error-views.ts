import { expect } from 'vitest'
import { describeThrown } from '../../../src/core/base/index.ts'
import { errorForms } from '../../../src/core/telemetry/index.ts'
import {
  errorLine,
  innermostCause,
  storedError,
  storedErrorText,
} from '../../../src/core/wire/index.ts'

export const SECRET = 'lovelace'

/**
 * Checks the forms of an error that quotes {@link SECRET}, in each shape in which it travels.
 * @param telling What measurements and logs still say by default.
 * @param strict What they say with `withholdErrorMessages`.
 */
export function expectForms(thrown: unknown, telling: string, strict: string): void {
  const line = errorLine(thrown)
  const measured = errorLine(innermostCause(thrown))
  const { message } = describeThrown(thrown)
  const cuts = Array.from(line, (_, length) => line.slice(0, length))
  const texts = [line, measured, message, JSON.stringify({ code: 1003, message }), ...cuts]
  for (const forms of [errorForms(false), errorForms(true)]) {
    const logged = storedErrorText(storedError(forms.copy(thrown)))
    const all = [logged, ...texts.map((text) => forms.text(text))]
    expect.soft(all.find((form) => form.includes(SECRET))).toBeUndefined()
    const form = forms.text(measured, thrown)
    expect.soft(forms.text(form)).toBe(form)
    for (const shown of [form.slice(0, 200), logged])
      expect.soft(shown).toContain(forms.isStrict ? strict : telling)
  }
}

export async function thrownBy(work: () => unknown): Promise<unknown> {
  try {
    await work()
  } catch (error) {
    return error
  }
  throw new Error('nothing was thrown')
}

export const TABLES = `
  CREATE TYPE plan AS ENUM ('free');
  CREATE TABLE customers (name text PRIMARY KEY, age int CONSTRAINT adult CHECK (age >= 18), token uuid);
  INSERT INTO customers VALUES ('${SECRET}', 36)`
