/**
 * Preloaded into the tests and every process that they start. It serves the mutated text in place
 * of one source file, so the checkout is never changed, even if the run is killed.
 */
import { readFileSync } from 'node:fs'
import { registerHooks } from 'node:module'

const { url, source } = JSON.parse(readFileSync(process.env.MPREG_TEST_MUTANT, 'utf8'))

registerHooks({
  load: (loaded, context, next) =>
    loaded === url
      ? { format: 'module-typescript', source, shortCircuit: true }
      : next(loaded, context),
})
