import { expect, it } from 'vitest'
import { rpcErrorOf } from '../../../src/core/client/errors.ts'
import { forbidden } from '../../../src/core/rpc/forwarding/remote-caller.ts'
import { StorageError } from '../../../src/core/storage/errors.ts'
import { errorForms, strictErrorText } from '../../../src/core/telemetry/index.ts'
import { errorLine, storedError, storedErrorText } from '../../../src/core/wire/index.ts'
import { SchemaError } from '../../../src/core/wire/schema-error.ts'
import { JobResultError } from '../../../src/jobs/client/job-message.ts'
import { problemText } from '../../../src/jobs/client/problem-texts.ts'
import { WorkflowDefinitionError } from '../../../src/jobs/workflows/workflow-errors.ts'

const STRICT = errorForms(true)
const cause = new Error('Ada): Ada has no account')
const named = (name: string, message: string, code?: string) =>
  Object.assign(new Error(message), { name, code })
const formsOf = (error: Error) => [
  storedErrorText(storedError(STRICT.copy(error))),
  STRICT.text(error.message, error),
  // A second node has only the text.
  STRICT.text(STRICT.text(errorLine(error), error)),
]

it.each(['StorageApiError', 'StorageError', 'EncryptionError', 'WorkflowDefinitionError'])(
  "withholds the message of an application's %s",
  (name) => {
    const error = named(name, cause.message, 'storage_denied')
    expect(formsOf(error).join()).not.toContain('Ada')
    if (name !== 'EncryptionError') expect(STRICT.text(errorLine(error))).not.toContain('Ada')
  },
)

it.each<[string, Error]>([
  ['free some space', new StorageError('storage_full', 'free some space')],
  [
    'keys() threw',
    named('EncryptionError', 'keys() threw Error (message withheld)', 'encryption_failed'),
  ],
  [
    'its own name',
    new WorkflowDefinitionError(problemText('two steps have one name', 'a', 'step')),
  ],
  [
    'return plain data',
    new WorkflowDefinitionError(problemText('result is not JSON', 'a', cause.message), { cause }),
  ],
  [
    'has thrown',
    new WorkflowDefinitionError(problemText('retryDelayMs has thrown', 'a', cause.message)),
  ],
  ['retryDelayMs', new WorkflowDefinitionError(problemText('retryDelayMs is invalid', 'a', 'Ada'))],
  ['return a reference', new JobResultError(problemText('result of the job is too large', 9))],
  [
    'not valid JSON',
    new JobResultError(problemText('result is not valid JSON', cause.message), { cause }),
  ],
  ['token_rights.web', rpcErrorOf(forbidden('add it to "consume" in token_rights.web').toObject())],
  [
    'payload.to.0.…',
    new SchemaError('not Ada', [{ path: ['payload', 'to', 0, 'Ada'], message: 'not Ada' }]),
  ],
])("keeps MPREG's advice without values, but not in front of a ciphertext: %s", (advice, error) => {
  for (const form of formsOf(error)) {
    expect(form).toContain(advice)
    expect(form).not.toContain('Ada')
  }
  expect(STRICT.text(errorLine(error))).not.toContain('Ada')
  expect(strictErrorText(error.message, storedError(error))).not.toContain(advice)
})
