import { Command } from 'commander';
import { openProjectForProcess } from './project.ts';

export const kafkaRelay = new Command('kafka-relay')
  .description('runs the relay that publishes every attempt to Kafka')
  .action(async () => {
    const { env, config } = await openProjectForProcess();
    const { runKafkaRelay } = await import('../index.ts');
    await runKafkaRelay(env, config);
  });
