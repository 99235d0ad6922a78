import Type from 'typebox';
import { DURATION_PATTERN, faultOfDuration, faultOfUrl } from './configuration.ts';

export const optionalText = (description: string) => Type.String({ default: '', description });
/** A string setting that must match `pattern`. `faultOf` performs further validation and returns an error message or undefined. */
export const checkedText = (
  preset: string,
  pattern: string,
  description: string,
  faultOf: (text: string) => string | undefined,
  bounds?: { shortest: string; longest: string },
) =>
  Type.Refine(
    Type.String({ default: preset, pattern, description, ...bounds }),
    (text) => text === '' || faultOf(text) === undefined,
    (text) => faultOf(text) ?? '',
  );
export const duration = (preset: string, shortest: string, longest: string, description: string) =>
  checkedText(preset, DURATION_PATTERN, description, (given) => faultOfDuration(given, shortest, longest), {
    shortest,
    longest,
  });
export const port = (preset: number, description: string) =>
  Type.Integer({ default: preset, minimum: 0, maximum: 65535, description });
export const count = (preset: number, minimum: number, maximum: number, description: string) =>
  Type.Integer({ default: preset, minimum, maximum, description });
export const url = (preset: string, schemes: string, description: string) =>
  checkedText(preset, `^(${schemes})://.+`, description, faultOfUrl);
/** A string setting whose value never appears in error messages. An empty value means that the secret is not set. */
export const secret = (shortest: number, description: string) =>
  Type.String({
    default: '',
    pattern: `^(.{${shortest},})?$`,
    isSecret: true,
    description: `${description} At least ${shortest} characters.`,
  });
