import { testAnswerStories } from './answer-stories.ts'

testAnswerStories((index) => [index])
