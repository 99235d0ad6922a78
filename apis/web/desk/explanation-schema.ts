import Type, { type Static } from 'typebox';
import { SAMPLE } from '../../../desk/explain/letters.ts';
import { SAMPLE_LIMITS } from '../../../desk/sample/limits.ts';
import { SAMPLE_ENDS } from '../../../desk/sample/take.ts';
import { named, nullable, Time } from '../schemas.ts';

export const number = (count: number): string => count.toLocaleString('en-US');

const Basis = (description: string) => Type.Enum(['recovered', 'sample', 'earlier', 'bindings'], { description });

const afterDeploy = (what: string) =>
  nullable(
    Time(`When the queue's consumers were replaced, just before ${what} began`),
    'Null if we know of no such deploy.',
  );

const Group = named('ExplainedGroup', {
  where: Type.Array(Type.String(), { description: 'The values of `where` that select the group.' }),
  letters: Type.Integer({ description: 'How many of the letters they select. A letter can be in several groups.' }),
  retrying: Type.Integer({
    description: 'How many of those are retrying. A command only takes them if its `state` says so.',
  }),
  recovered: Type.Integer({ description: 'How many of the compared letters from the same period they would select.' }),
  sampled: Type.Integer({
    description: 'How many messages of the sample they select, including those that go on to fail.',
  }),
  basis: nullable(Basis('The evidence for the group.'), 'Null for a frequent value, which has none.'),
  after_deploy: afterDeploy('the group'),
});

const LiveSample = named('LiveSample', {
  messages: Type.Integer({ description: `How many live messages it has, at most ${number(SAMPLE_LIMITS.messages)}.` }),
  seconds: Type.Number({ description: 'How long it took.' }),
  ended_by: Type.Enum([...SAMPLE_ENDS], {
    description: 'It ends early at its `limit`, or if we cannot confirm that the queue still has its `bindings`.',
  }),
  unsampled_letters: Type.Integer({
    description: 'About how many letters came through the default exchange. We do not compare them with the sample.',
  }),
});

export const Explanation = named('Explanation', {
  letters: Type.Integer({ description: 'The sum of `dead` and `retrying`.' }),
  dead: Type.Integer(),
  retrying: Type.Integer(),
  first_died_at: nullable(Time('When the oldest of them died'), 'Null if there are no letters.'),
  last_died_at: nullable(Time('When the newest of them died'), 'Null if there are no letters.'),
  after_deploy: afterDeploy('the letters'),
  compared_with: Type.Array(Basis('Recovered letters, a sample of live traffic, earlier letters, or the bindings.'), {
    description: 'The evidence that we have used.',
  }),
  earlier: Type.Integer({ description: 'How many earlier letters of the queue we have looked at.' }),
  sample: nullable(LiveSample, 'Null unless the request has taken one.'),
  suggests_sample: Type.Boolean({ description: 'True if the evidence is weak, and the queue allows a sample.' }),
  recovered: Type.Integer({
    description: `How many letters we compared them with, at most ${number(SAMPLE.recovered)}. Those failed in the same queues and period, and their automatic retry succeeded.`,
  }),
  groups: Type.Array(Group, {
    description: 'What sets the letters apart from the evidence, unless it may be chance. Largest first.',
  }),
  unexplained: Type.Integer({ description: 'The letters that are in no group.' }),
  failed_in_row: Type.Boolean({
    description:
      'True if most unexplained letters failed one after another, with no recovered one between them, as in an outage.',
  }),
  frequent: Type.Array(Group, {
    description:
      'The most frequent values of the unexplained letters, if too few letters recovered among them. Healthy messages may have them, too.',
  }),
  shared: Type.Array(Type.String(), {
    description: 'The conditions that all letters meet, without any evidence that they matter.',
  }),
  unread: Type.Integer({
    description: 'The letters whose body is not JSON, or is hidden, too large, too deep or has too many values.',
  }),
  unknown_fates: Type.Integer({
    description: 'The letters that their service may have processed. They are counted, but not compared.',
  }),
  estimated: Type.Boolean({ description: 'True if the counts, except `letters`, are estimates from a sample.' }),
});
export type Explanation = Static<typeof Explanation>;
