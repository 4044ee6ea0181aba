/** The long test has each case on the other storage. */
import { it } from 'vitest'
import { isPostgresNeeded } from '../../node/storage/postgres-server.ts'
import {
  expectNothingAfterErasure,
  expectNothingWithEncryption,
  expectValuesOnlyInRecords,
  expectWordsOnlyInRecords,
} from './checks.ts'

it('keeps values only in their records, even if an error quotes them', () =>
  expectValuesOnlyInRecords('sqlite'))

it.runIf(isPostgresNeeded)(
  'keeps even a plain word only in its record, with withholdErrorMessages',
  () => expectWordsOnlyInRecords('postgres'),
)

it('stores no value with encryption', () => expectNothingWithEncryption('sqlite'))

it.runIf(isPostgresNeeded)('keeps no value after an erasure', () =>
  expectNothingAfterErasure('postgres'),
)
