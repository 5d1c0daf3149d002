# Prometheus finds targets in these ways, too. The sections of those that Pleiades lacks are only checked.
# warning: line 29: aws_sd_configs of scrape job "clouds" is not supported
# line 31: digitalocean_sd_configs of scrape job "clouds" is not supported
# line 34: ecs_sd_configs of scrape job "clouds" is not supported
# line 35: elasticache_sd_configs of scrape job "clouds" is not supported
# line 36: eureka_sd_configs of scrape job "clouds" is not supported
# line 38: hetzner_sd_configs of scrape job "clouds" is not supported
# line 39: ionos_sd_configs of scrape job "clouds" is not supported
# line 40: kuma_sd_configs of scrape job "clouds" is not supported
# line 41: lightsail_sd_configs of scrape job "clouds" is not supported
# line 42: linode_sd_configs of scrape job "clouds" is not supported
# line 43: marathon_sd_configs of scrape job "clouds" is not supported
# line 44: msk_sd_configs of scrape job "clouds" is not supported
# line 45: nerve_sd_configs of scrape job "clouds" is not supported
# line 47: oci_sd_configs of scrape job "clouds" is not supported
# line 48: openstack_sd_configs of scrape job "clouds" is not supported
# line 49: outscale_sd_configs of scrape job "clouds" is not supported
# line 50: ovhcloud_sd_configs of scrape job "clouds" is not supported
# line 51: puppetdb_sd_configs of scrape job "clouds" is not supported
# line 52: rds_sd_configs of scrape job "clouds" is not supported
# line 53: scaleway_sd_configs of scrape job "clouds" is not supported
# line 54: serverset_sd_configs of scrape job "clouds" is not supported
# line 55: stackit_sd_configs of scrape job "clouds" is not supported
# line 56: triton_sd_configs of scrape job "clouds" is not supported
# line 57: uyuni_sd_configs of scrape job "clouds" is not supported
# line 58: vultr_sd_configs of scrape job "clouds" is not supported
scrape_configs:
- job_name: clouds
  aws_sd_configs: [{role: ec2, region: eu-north-1}]
  azure_sd_configs: [{subscription_id: a, tenant_id: b, client_id: c, client_secret: d}]
  digitalocean_sd_configs: [{role: droplets}]
  dockerswarm_sd_configs: [{host: "unix:///run/docker.sock", role: tasks}]
  ec2_sd_configs: [{region: eu-north-1, filters: [{name: tag:shop, values: [hamburg]}]}]
  ecs_sd_configs: [{region: eu-north-1}]
  elasticache_sd_configs: [{region: eu-north-1}]
  eureka_sd_configs: [{server: "http://eureka:8761/eureka"}]
  gce_sd_configs: [{project: shop, zone: europe-north1-a}]
  hetzner_sd_configs: [{role: hcloud, label_selector: shop=hamburg}]
  ionos_sd_configs: [{datacenter_id: a}]
  kuma_sd_configs: [{server: "http://kuma:5676"}]
  lightsail_sd_configs: [{region: eu-north-1}]
  linode_sd_configs: [{tag_separator: ;}]
  marathon_sd_configs: [{servers: ["https://marathon:8443"], auth_token: a}]
  msk_sd_configs: [{region: eu-north-1}]
  nerve_sd_configs: [{servers: [zookeeper], paths: [/nerve]}]
  nomad_sd_configs: [{server: "http://nomad:4646"}]
  oci_sd_configs: [{auth: instance_principal, region: eu-frankfurt-1, compartments: [a]}]
  openstack_sd_configs: [{role: instance, region: north}]
  outscale_sd_configs: [{region: eu-west-2, access_key: a, secret_key: b}]
  ovhcloud_sd_configs: [{application_key: a, application_secret: b, consumer_key: c, service: vps}]
  puppetdb_sd_configs: [{url: "https://puppetdb", query: resources}]
  rds_sd_configs: [{region: eu-north-1}]
  scaleway_sd_configs: [{role: instance, project_id: a, access_key: SCWAAAAAAAAAAAAAAAAA, secret_key: 11111111-1111-1111-1111-111111111111}]
  serverset_sd_configs: [{servers: [zookeeper], paths: [/serverset]}]
  stackit_sd_configs: [{project: a, region: eu01}]
  triton_sd_configs: [{account: a, dns_suffix: b, endpoint: c}]
  uyuni_sd_configs: [{server: "https://uyuni", username: a, password: b}]
  vultr_sd_configs: [{port: 9100}]
---
# error: unknown AWS SD role "s3"
scrape_configs: [{job_name: clouds, aws_sd_configs: [{role: s3}]}]
---
# error: azure SD configuration requires a subscription_id
scrape_configs: [{job_name: clouds, azure_sd_configs: [{tenant_id: b}]}]
---
# error: azure SD configuration requires a client_secret
scrape_configs: [{job_name: clouds, azure_sd_configs: [{subscription_id: a, tenant_id: b, client_id: c}]}]
---
# error: unknown authentication_type "Password". Supported types are "OAuth", "ManagedIdentity", "SDK" or "WorkloadIdentity"
scrape_configs: [{job_name: clouds, azure_sd_configs: [{subscription_id: a, authentication_method: Password}]}]
---
# error: unknown DigitalOcean SD role "volumes"
scrape_configs: [{job_name: clouds, digitalocean_sd_configs: [{role: volumes}]}]
---
# error: host missing
scrape_configs: [{job_name: clouds, dockerswarm_sd_configs: [{role: tasks}]}]
---
# error: role missing (one of: tasks, services, nodes)
scrape_configs: [{job_name: clouds, dockerswarm_sd_configs: [{host: "unix:///run/docker.sock"}]}]
---
# error: invalid role task, expected tasks, services, or nodes
scrape_configs: [{job_name: clouds, dockerswarm_sd_configs: [{host: "unix:///run/docker.sock", role: task}]}]
---
# error: EC2 SD configuration filter values cannot be empty
scrape_configs: [{job_name: clouds, ec2_sd_configs: [{region: a, filters: [{name: b}]}]}]
---
# error: eureka_sd: empty or null eureka server
scrape_configs: [{job_name: clouds, eureka_sd_configs: [{}]}]
---
# error: eureka_sd: invalid eureka server URL
scrape_configs: [{job_name: clouds, eureka_sd_configs: [{server: eureka}]}]
---
# error: GCE SD configuration requires a project
scrape_configs: [{job_name: clouds, gce_sd_configs: [{zone: a}]}]
---
# error: GCE SD configuration requires a zone
scrape_configs: [{job_name: clouds, gce_sd_configs: [{project: a}]}]
---
# error: role missing (one of: robot, hcloud)
scrape_configs: [{job_name: clouds, hetzner_sd_configs: [{}]}]
---
# error: unknown role "cloud"
scrape_configs: [{job_name: clouds, hetzner_sd_configs: [{role: cloud}]}]
---
# error: datacenter id can't be empty
scrape_configs: [{job_name: clouds, ionos_sd_configs: [{}]}]
---
# error: kuma SD server must not be empty:
scrape_configs: [{job_name: clouds, kuma_sd_configs: [{}]}]
---
# error: kuma SD server must not be empty and have a scheme: kuma
scrape_configs: [{job_name: clouds, kuma_sd_configs: [{server: kuma}]}]
---
# error: marathon_sd: must contain at least one Marathon server
scrape_configs: [{job_name: clouds, marathon_sd_configs: [{}]}]
---
# error: marathon_sd: at most one of auth_token & auth_token_file must be configured
scrape_configs: [{job_name: clouds, marathon_sd_configs: [{servers: [a], auth_token: b, auth_token_file: c}]}]
---
# error: marathon_sd: at most one of basic_auth, auth_token & auth_token_file must be configured
scrape_configs: [{job_name: clouds, marathon_sd_configs: [{servers: [a], auth_token: b, basic_auth: {username: c}}]}]
---
# error: marathon_sd: at most one of bearer_token, bearer_token_file, auth_token & auth_token_file must be configured
scrape_configs: [{job_name: clouds, marathon_sd_configs: [{servers: [a], auth_token: b, bearer_token: c}]}]
---
# error: marathon_sd: at most one of auth_token, auth_token_file & authorization must be configured
scrape_configs: [{job_name: clouds, marathon_sd_configs: [{servers: [a], auth_token: b, authorization: {credentials: c}}]}]
---
# error: nerve SD config must contain at least one Zookeeper server
scrape_configs: [{job_name: clouds, nerve_sd_configs: [{paths: [/a]}]}]
---
# error: nerve SD config paths must begin with '/': b
scrape_configs: [{job_name: clouds, nerve_sd_configs: [{servers: [a], paths: [b]}]}]
---
# error: nomad SD configuration requires a server address
scrape_configs: [{job_name: clouds, nomad_sd_configs: [{server: ""}]}]
---
# error: oci_sd: unknown auth method "password", expected "api_key" or "instance_principal"
scrape_configs: [{job_name: clouds, oci_sd_configs: [{auth: password, region: a}]}]
---
# error: oci_sd: region is required
scrape_configs: [{job_name: clouds, oci_sd_configs: [{auth: instance_principal}]}]
---
# error: oci_sd: api_key auth requires tenancy
scrape_configs: [{job_name: clouds, oci_sd_configs: [{region: a}]}]
---
# error: unknown OpenStack SD role "volume"
scrape_configs: [{job_name: clouds, openstack_sd_configs: [{role: volume, region: a}]}]
---
# error: unknown availability private, must be one of admin, internal or public
scrape_configs: [{job_name: clouds, openstack_sd_configs: [{region: a, availability: private, role: instance}]}]
---
# error: openstack SD configuration requires a region
scrape_configs: [{job_name: clouds, openstack_sd_configs: [{role: instance}]}]
---
# error: outscale SD configuration requires a region
scrape_configs: [{job_name: clouds, outscale_sd_configs: [{access_key: a, secret_key: b}]}]
---
# error: one of secret_key & secret_key_file must be configured
scrape_configs: [{job_name: clouds, outscale_sd_configs: [{region: a, access_key: b}]}]
---
# error: application secret can not be empty
scrape_configs: [{job_name: clouds, ovhcloud_sd_configs: [{application_key: a, consumer_key: b, service: vps}]}]
---
# error: unknown service: mail
scrape_configs: [{job_name: clouds, ovhcloud_sd_configs: [{application_key: a, application_secret: b, consumer_key: c, service: mail}]}]
---
# error: URL scheme must be 'http' or 'https'
scrape_configs: [{job_name: clouds, puppetdb_sd_configs: [{url: puppetdb, query: a}]}]
---
# error: query missing
scrape_configs: [{job_name: clouds, puppetdb_sd_configs: [{url: "https://puppetdb"}]}]
---
# error: project_id is mandatory
scrape_configs: [{job_name: clouds, scaleway_sd_configs: [{role: instance}]}]
---
# error: at most one of secret_key & secret_key_file must be configured
scrape_configs: [{job_name: clouds, scaleway_sd_configs: [{role: instance, project_id: a, secret_key: b, secret_key_file: c}]}]
---
# error: serverset SD config must contain at least one path
scrape_configs: [{job_name: clouds, serverset_sd_configs: [{servers: [a]}]}]
---
# error: stackit_sd: endpoint and region missing
scrape_configs: [{job_name: clouds, stackit_sd_configs: [{region: ""}]}]
---
# error: triton SD configuration requires an account
scrape_configs: [{job_name: clouds, triton_sd_configs: [{dns_suffix: a, endpoint: b}]}]
---
# error: triton SD configuration requires role to be 'container' or 'cn'
scrape_configs: [{job_name: clouds, triton_sd_configs: [{role: vm}]}]
---
# error: Uyuni SD configuration requires server host
scrape_configs: [{job_name: clouds, uyuni_sd_configs: [{username: a}]}]
---
# error: Uyuni SD configuration requires a password
scrape_configs: [{job_name: clouds, uyuni_sd_configs: [{server: "https://uyuni", username: a}]}]
---
# error: yaml: unmarshal errors:
#   line 3: field zones not found in type gce.plain
scrape_configs: [{job_name: clouds, gce_sd_configs: [{project: a, zones: b}]}]
---
# error: yaml: unmarshal errors:
#   line 3: field consulate_sd_configs not found in type config.ScrapeConfig
scrape_configs: [{job_name: clouds, consulate_sd_configs: []}]
