import Type from 'typebox';
import { count, optionalText, port } from './setting-schemas.ts';

/** Settings for `local/`. Ports are bound to 127.0.0.1, and 0 selects a free port. */
export const launcherSettings = {
  RUN_WITH: Type.Enum(['auto', 'docker', 'local'], {
    default: 'auto',
    description:
      'How the command start runs everything. docker uses containers, local uses programs installed on this machine, and auto uses docker if the config has the option compose and Docker is available, and local otherwise.',
  }),
  SERVERS_PASSWORD: Type.String({
    default: '',
    // Letters and digits need no escaping in URLs, SQL or JSON.
    pattern: '^([A-Za-z0-9]{12,})?$',
    isSecret: true,
    description:
      'Password of the user ingestion on PostgreSQL, RabbitMQ and Mongo Express, applied at the next start. It needs at least 12 letters and digits. If it is empty, the command start generates one and saves it in .env.',
  }),
  DESTINATION_PORT: port(5434, 'Port of the PostgreSQL server that the command start runs for the destination.'),
  ATTEMPT_LOG_PORT: port(
    5435,
    'Port of the PostgreSQL server of the attempt log, if there is no mongod on the PATH. Not used with Docker.',
  ),
  MONGO_PORT: port(
    27017,
    'Port of the MongoDB server of the attempt log, with Docker or if there is a mongod on the PATH.',
  ),
  RABBITMQ_PORT: port(5672, 'Port of RabbitMQ.'),
  RABBITMQ_MANAGEMENT_PORT: port(15672, 'Port of the management UI and API of RabbitMQ.'),
  CONSUMER_PORT: port(
    8003,
    'Port for the health and metrics of the consumer. Further consumers use free ports. Not used with Docker.',
  ),
  WEB_PORT: port(8000, 'Port of the dashboard and the HTTP API.'),
  MONGO_EXPRESS_PORT: port(
    8081,
    'Port of Mongo Express, which shows the attempt log in the browser. Only used with Docker.',
  ),
  PROMETHEUS_PORT: port(9090, 'Port of Prometheus. Only used with Docker and COMPOSE_PROFILES=monitoring.'),
  GRAFANA_PORT: port(3000, 'Port of Grafana. Only used with Docker and COMPOSE_PROFILES=monitoring.'),
  KAFKA_PORT: port(9092, 'Port of Kafka. Only used with Docker and COMPOSE_PROFILES=kafka.'),
  CONSUMERS: count(1, 0, 50, 'Number of consumers to run. Use 0 if your application runs the consumer itself.'),
  INGESTION_URL: optionalText(
    'URL of the web process for commands such as status, dead-letters and balance. It may have a path. By default they use the one that runs on this machine.',
  ),
  INGESTION_TOKEN: Type.String({
    default: '',
    isSecret: true,
    description:
      'The API token with which commands such as status log in. The system that the command start runs provides one for itself.',
  }),
  RABBITMQ_PLUGINS_DIR: optionalText(
    'Additional RabbitMQ plugin folders, separated as in PATH. Transport plugin needs one with the delayed-message plugin. Not used with Docker.',
  ),
  LOCAL_DIR: Type.String({
    default: '.local',
    minLength: 1,
    description: 'Folder for data and logs. A relative path starts in the folder of the project.',
  }),
};
